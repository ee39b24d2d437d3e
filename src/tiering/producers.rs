//! Reads the producers at an offset from the store. An object's footer has those at its end. But after an unclean election the
//! log may leave an object in its middle, and that footer describes another log. The footer before it counts then, with the
//! batches since.

use std::sync::Arc;

use super::download::{Download, ObjectError};
use super::inventory::Readable;
use ottla_log::{CheckedChunk, Log, ProducerSnapshot};
use ottla_remote_store::{Bucket, StoreError};
use ottla_storage::{Offload, OffloadError, offload_bulk};
use ottla_types::remote::RemoteSegment;
use ottla_types::{Offset, TimestampMs, TopicIdPartition};

/// Reads the producers at the end of an object.
pub(crate) async fn read_producers(
    bucket: &Bucket,
    partition: TopicIdPartition,
    segment: &RemoteSegment,
) -> Result<ProducerSnapshot, ObjectError> {
    let download = Download { bucket, partition, segment };
    let footer = download.footer().await?;
    let section = footer.index.producers;
    let bytes = download.section(section, footer.section(section)).await?;
    Ok(footer.index.decode_producers(&bytes)?)
}

/// An object from which the producers cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{key}: {error}")]
pub(crate) struct Unreadable {
    pub key: String,
    /// The end of the log's records in it.
    pub until: Offset,
    pub error: ObjectError,
}

impl Unreadable {
    /// True if the object is missing or damaged. After any other failure, a refusal too, the store may still have it, and
    /// what is written without its producers would lack them for good.
    pub fn is_lost(&self) -> bool {
        matches!(self.error, ObjectError::Damaged(_) | ObjectError::Store(StoreError::NotFound))
    }
}

/// Reads the producers of one partition.
pub(crate) struct ProducerReader<'a> {
    pub bucket: &'a Bucket,
    pub offload: &'a dyn Offload,
    pub partition: TopicIdPartition,
    /// None before a restore has made the partition.
    pub log: Option<Arc<Log>>,
    /// True if `log` has had the records before the objects. What it remembers then stands in for deleted objects.
    pub is_same_log: bool,
}

/// The objects that show the producers at one offset. They are collected from there backwards.
#[derive(Debug)]
pub(crate) struct ProducerSources {
    /// The offset from which batches are replayed.
    start: Offset,
    /// The object that ends at `start`.
    footer: Option<Arc<RemoteSegment>>,
    /// The newest come first.
    replayed: Vec<Readable>,
}

impl ProducerSources {
    pub fn at(offset: Offset) -> Self {
        Self { start: offset, footer: None, replayed: Vec::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.footer.is_none() && self.replayed.is_empty()
    }

    /// The offset whose object is needed next; none once all are there.
    pub fn wanted(&self) -> Option<Offset> {
        (self.footer.is_none() && self.start > Offset::ZERO).then(|| self.start.plus(-1))
    }

    /// Takes the object that has the wanted offset.
    pub fn add(&mut self, segment: Arc<RemoteSegment>) {
        if segment.next_offset == self.start {
            self.footer = Some(segment);
            return;
        }
        ottla_types::reached!("tiering: producers are read from a superseded object");
        let until = std::mem::replace(&mut self.start, segment.start_offset);
        self.replayed.push(Readable { segment, until });
    }
}

impl ProducerReader<'_> {
    /// If an object is still wanted, the result may lack those who have not written since, and says so.
    pub async fn read(&self, sources: &ProducerSources) -> Result<ProducerSnapshot, Unreadable> {
        let unreadable = |segment: &RemoteSegment, until, error| Unreadable {
            key: segment.key(self.partition).to_string(),
            until,
            error,
        };
        let mut producers = match &sources.footer {
            Some(segment) => read_producers(self.bucket, self.partition, segment)
                .await
                .map_err(|error| unreadable(segment, sources.start, error))?,
            None => self.remembered(sources.start).await.map_err(|error| Unreadable {
                key: "the local log".to_owned(),
                until: sources.start,
                error: StoreError::Unavailable(error.to_string()).into(),
            })?,
        };
        producers.forgotten.incomplete |= sources.wanted().is_some();
        for object in sources.replayed.iter().rev() {
            let replayed = self.replay(object, producers).await;
            producers =
                replayed.map_err(|error| unreadable(&object.segment, object.until, error))?;
        }
        Ok(producers)
    }

    async fn remembered(&self, offset: Offset) -> Result<ProducerSnapshot, OffloadError> {
        let Some(log) = self.log.clone().filter(|_| self.is_same_log) else {
            return Ok(ProducerSnapshot::default());
        };
        offload_bulk(self.offload, move || log.remembered_producers(offset)).await
    }

    async fn replay(
        &self,
        object: &Readable,
        mut producers: ProducerSnapshot,
    ) -> Result<ProducerSnapshot, ObjectError> {
        let Readable { segment, until } = object;
        let download = Download { bucket: self.bucket, partition: self.partition, segment };
        let footer = download.footer().await?;
        for chunk in footer.index.chunks.iter().filter(|it| it.offsets.start < *until) {
            let bytes = download.section(chunk.batches, None).await?;
            let (log, chunk) = (self.log.clone(), chunk.clone());
            let offsets = segment.start_offset..*until;
            let apply = move || {
                let checked = CheckedChunk::new(&chunk, bytes.clone());
                checked.map(|_| match log {
                    Some(log) => log.producers_after(producers, &bytes, &offsets),
                    None => producers.after(&bytes, &offsets, None, TimestampMs::NONE),
                })
            };
            let applied = offload_bulk(self.offload, apply).await;
            producers = applied.map_err(|error| StoreError::Unavailable(error.to_string()))??;
        }
        Ok(producers)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::cache::tests::Bench;
    use ottla_log::testing::objects::Sample;
    use ottla_record::batches;
    use ottla_remote_store::{StoreFault, StoreFaults};
    use ottla_storage::InlineOffload;

    /// The producers at `offset`, from the objects from number `first` on.
    async fn read(
        bench: &Bench,
        offset: Offset,
        first: usize,
    ) -> Result<ProducerSnapshot, Unreadable> {
        let (start, mut sources) =
            (bench.objects[first].segment.start_offset, ProducerSources::at(offset));
        while let Some(wanted) = sources.wanted().filter(|it| *it >= start) {
            sources.add(bench.view.segment_at(wanted).unwrap().segment);
        }
        let reader = ProducerReader {
            bucket: &bench.bucket,
            offload: &InlineOffload,
            partition: bench.sample.partition(),
            log: None,
            is_same_log: false,
        };
        reader.read(&sources).await
    }

    #[tokio::test(start_paused = true)]
    async fn rule_tiering_producers_within_an_object_are_those_of_the_log_up_to_there() {
        let sample = Sample::new(3_000);
        sample.append_transactions(100, 5);
        let objects = sample.objects(700);
        let bench = Bench::of(sample, objects);
        let (log, object) = (&bench.sample.log, &bench.objects[1]);
        let data = bytes::Bytes::from([bench.objects[0].data(), object.data()].concat());
        let positions = |it: &ProducerSnapshot| {
            let last =
                |state: &ottla_log::ProducerState| state.batches.back().map(|it| it.base_offset);
            Vec::from_iter(it.states.iter().map(|(id, it)| (*id, it.transaction_start, last(it))))
        };
        for batch in batches(&object.data()).flatten() {
            let end = batch.header.last_offset().plus(1);
            let after =
                |start| log.producers_after(ProducerSnapshot::default(), &data, &(start..end));
            let found = read(&bench, end, 0).await.unwrap();
            assert_eq!(positions(&found), positions(&after(Offset::ZERO)), "at {end}");
            assert!(!found.states.is_empty() && !found.forgotten.incomplete, "at {end}");
            if end < object.segment.next_offset {
                let found = read(&bench, end, 1).await.unwrap();
                assert_eq!(positions(&found), positions(&after(object.segment.start_offset)));
                assert!(found.forgotten.incomplete, "the first object is deleted");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn rule_tiering_object_that_the_store_refuses_is_not_lost() {
        let bench = Bench::plain(2, 100);
        let per_thousand = vec![(StoreFault::Refuses, 1_000)];
        bench.store.set_faults(StoreFaults { per_thousand, ..StoreFaults::default() });
        assert!(!read(&bench, Offset(50), 0).await.unwrap_err().is_lost());
        bench.store.set_faults(StoreFaults::default());
        for first in [None, Some(bench.objects[0].bytes.slice(..10))] {
            bench.put(0, first);
            let unreadable = read(&bench, Offset(50), 0).await.unwrap_err();
            assert!(unreadable.is_lost(), "{unreadable}");
            assert_eq!((unreadable.key, unreadable.until), (bench.key(0), Offset(40)));
        }
    }
}
