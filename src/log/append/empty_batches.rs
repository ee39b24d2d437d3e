//! Appends, as a leader, a batch without records. It bridges a mirror's gap (rule `mirrors`), or marks an elected half copy
//! (rule `cuts`).

use crate::append::AppendInfo;
use crate::append::mirrored::{REACH, invalid};
use crate::error::{AppendError, StorageError};
use crate::partition_log::{Log, Writer};
use ottla_record::{Batch, BatchBuilder};
use ottla_types::{LeaderEpoch, Offset};

impl Log {
    /// Brings the log's end up to `end` at least, even if the disk counts as full.
    pub(crate) fn fill_up_to(&self, end: Offset, epoch: LeaderEpoch) -> Result<(), StorageError> {
        let fill = || -> Result<(), AppendError> {
            let mut writer = self.writer.lock();
            self.check_open()?;
            self.fill_to_mirrored_end(&mut writer, epoch)?;
            if self.log_end_offset() < end {
                self.stamp_and_take(&mut writer, vec![self.filler(end)?], epoch)?;
            }
            Ok(())
        };
        let filled = match fill() {
            // The refusal has freed the reserve.
            Err(AppendError::Storage(StorageError::DiskFull(_))) => fill(),
            filled => filled,
        };
        filled.map_err(AppendError::into_storage)
    }

    /// Appends a batch without records that ends just before `to`. Followers copy it like any other.
    pub(super) fn fill_gap(
        &self,
        writer: &mut Writer,
        to: Offset,
        epoch: LeaderEpoch,
    ) -> Result<AppendInfo, AppendError> {
        self.write_run(writer, vec![self.filler(to)?], epoch)
    }

    fn filler(&self, to: Offset) -> Result<Batch, AppendError> {
        let (log_end, last) = (self.log_end_offset(), to.plus(-1));
        let mut builder = BatchBuilder::new(if to.since(log_end) > REACH { last } else { log_end });
        builder.reach_to(last).map_err(invalid)?;
        builder.build().and_then(|mut bytes| Batch::split_from(&mut bytes)).map_err(invalid)
    }
}
