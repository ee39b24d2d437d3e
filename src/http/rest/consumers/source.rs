//! The consumer of an instance: a member of its group, or a reader of the partitions that the client
//! has chosen.

use ottla_client::ClientFailure;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::consumer::group::GroupConsumer;
use ottla_client::consumer::group::assigned::AssignedConsumer;
use ottla_client::groups::offsets::Offsets;

#[derive(Debug)]
pub(super) enum Source {
    /// The client has not said yet what to read.
    Nothing,
    Member(Box<GroupConsumer>),
    Assigned(Box<AssignedConsumer>),
}

impl Source {
    /// Waits until there are records. May be dropped and called again.
    pub async fn fill(&mut self) -> Result<(), ClientFailure> {
        match self {
            Source::Nothing => std::future::pending().await,
            Source::Member(consumer) => consumer.fill().await,
            Source::Assigned(consumer) => consumer.fill().await,
        }
    }

    /// Drops the records that were not taken yet. They are fetched again when they are wanted.
    pub fn release_memory(&mut self) {
        match self {
            Source::Nothing => {}
            Source::Member(consumer) => consumer.release_memory(),
            Source::Assigned(consumer) => consumer.release_memory(),
        }
    }

    /// The next record, if one is ready.
    pub fn peek(&self) -> Option<&ConsumedRecord> {
        match self {
            Source::Nothing => None,
            Source::Member(consumer) => consumer.peek(),
            Source::Assigned(consumer) => consumer.peek(),
        }
    }

    /// Moves past the next record.
    pub fn advance(&mut self) {
        match self {
            Source::Nothing => {}
            Source::Member(consumer) => drop(consumer.take_ready()),
            Source::Assigned(consumer) => drop(consumer.take_ready()),
        }
    }

    /// Marks the returned records as handled, so that they may be committed.
    pub fn settle(&mut self) {
        match self {
            Source::Nothing => {}
            Source::Member(consumer) => consumer.settle(),
            Source::Assigned(consumer) => consumer.settle(),
        }
    }

    /// The next record to return from each partition that it reads.
    pub fn positions(&self) -> Offsets {
        match self {
            Source::Nothing => Offsets::new(),
            Source::Member(consumer) => consumer.positions(),
            Source::Assigned(consumer) => consumer.positions(),
        }
    }

    /// Goes on at other positions.
    pub async fn seek(&mut self, to: &Offsets) -> Result<(), ClientFailure> {
        match self {
            Source::Nothing => Ok(()),
            Source::Member(consumer) => consumer.seek(to).await,
            Source::Assigned(consumer) => consumer.seek(to).await,
        }
    }

    /// Commits, and leaves the group if it is a member.
    pub async fn close(self) {
        match self {
            Source::Nothing => {}
            Source::Member(consumer) => consumer.close().await,
            Source::Assigned(consumer) => {
                if let Err(failure) = consumer.close().await {
                    tracing::warn!(
                        "the last offsets of a consumer instance are not committed: {failure}"
                    );
                }
            }
        }
    }
}
