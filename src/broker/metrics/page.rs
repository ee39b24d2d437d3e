//! Writes one page of metrics: each family once, with a limited number of samples.

use std::cell::Cell;
use std::fmt;

use prometheus_client::encoding::{
    DescriptorEncoder, EncodeGaugeValue, EncodeLabel, EncodeLabelSet, EncodeLabelValue,
    LabelSetEncoder, LabelValueEncoder, MetricEncoder, NoLabelSet,
};
use prometheus_client::metrics::MetricType;

use super::families::{Family, Kind};
use ottla_meters::histogram::{BOUNDS_MICROS, Recorded};
use ottla_node::security::Rights;
use ottla_security::acl::{Operation, ResourceType};

/// The most samples of a family on a page. The rest are left out, and counted.
pub(super) const MAX_SAMPLES: usize = 20_000;

/// The value of a label.
#[derive(Debug, Clone, Copy)]
pub(super) enum Value<'a> {
    Text(&'a str),
    Number(i32),
}

impl EncodeLabelValue for Value<'_> {
    fn encode(&self, encoder: &mut LabelValueEncoder) -> fmt::Result {
        match self {
            Value::Text(text) => EncodeLabelValue::encode(text, encoder),
            Value::Number(number) => EncodeLabelValue::encode(number, encoder),
        }
    }
}

/// The labels of one sample.
struct Labels<'a> {
    names: &'static [&'static str],
    values: &'a [Value<'a>],
}

impl Labels<'_> {
    /// True if they name a topic or a group on which an ACL denies Describe.
    fn are_denied(&self, reader: &Rights) -> bool {
        let is_denied = |kind, name: &str| reader.is_denied(Operation::Describe, kind, name);
        self.names.iter().zip(self.values).any(|(label, value)| match (*label, *value) {
            // The sample without a topic is the sum.
            ("topic", Value::Text(name)) => {
                !name.is_empty() && is_denied(ResourceType::Topic, name)
            }
            ("group", Value::Text(id)) => is_denied(ResourceType::Group, id),
            _ => false,
        })
    }
}

impl EncodeLabelSet for Labels<'_> {
    fn encode(&self, encoder: &mut LabelSetEncoder) -> fmt::Result {
        debug_assert_eq!(self.names.len(), self.values.len(), "{:?}", self.names);
        for (name, value) in self.names.iter().zip(self.values) {
            (*name, *value).encode(encoder.encode_label())?;
        }
        Ok(())
    }
}

pub(super) struct Page<'a> {
    encoder: DescriptorEncoder<'a>,
    left_out: Cell<u64>,
    /// The reader's rights, if an ACL denies that user Describe on anything.
    reader: Option<Rights>,
}

impl<'a> Page<'a> {
    pub fn new(encoder: DescriptorEncoder<'a>, reader: Option<&Rights>) -> Page<'a> {
        let reader = reader.filter(|it| it.denials(Operation::Describe).next().is_some());
        Page { encoder, left_out: Cell::new(0), reader: reader.cloned() }
    }

    /// Returns the number of samples that there was no room for.
    pub fn left_out(&self) -> u64 {
        self.left_out.get()
    }

    /// Begins a family. It is on the page even if it has no samples now.
    pub fn family(&mut self, family: &'static Family) -> Result<Samples<'_>, fmt::Error> {
        let kind = match family.kind {
            Kind::Counter => MetricType::Counter,
            Kind::Gauge => MetricType::Gauge,
            Kind::Histogram => MetricType::Histogram,
        };
        // The encoder adds the ending of counters itself.
        let name = family.name.strip_suffix("_total").unwrap_or(family.name);
        let encoder = self.encoder.encode_descriptor(name, family.help, None, kind)?;
        let reader = self.reader.as_ref();
        Ok(Samples { encoder, family, room: MAX_SAMPLES, left_out: &self.left_out, reader })
    }

    /// Writes a family of one gauge.
    pub fn gauge(&mut self, family: &'static Family, value: impl EncodeGaugeValue) -> fmt::Result {
        self.family(family)?.gauge(&[], value)
    }

    /// Writes a family of one gauge, or of none if this node has no such value.
    pub fn optional_gauge(
        &mut self,
        family: &'static Family,
        value: Option<impl EncodeGaugeValue>,
    ) -> fmt::Result {
        let mut samples = self.family(family)?;
        value.map_or(Ok(()), |value| samples.gauge(&[], value))
    }

    /// Writes a family of one counter.
    pub fn counter(&mut self, family: &'static Family, value: u64) -> fmt::Result {
        self.family(family)?.counter(&[], value)
    }
}

/// The samples of one family.
pub(super) struct Samples<'a> {
    encoder: MetricEncoder<'a>,
    family: &'static Family,
    room: usize,
    left_out: &'a Cell<u64>,
    reader: Option<&'a Rights>,
}

impl Samples<'_> {
    fn sample(
        &mut self,
        values: &[Value<'_>],
        write: impl FnOnce(&mut MetricEncoder<'_>) -> fmt::Result,
    ) -> fmt::Result {
        let labels = Labels { names: self.family.labels, values };
        if self.reader.is_some_and(|reader| labels.are_denied(reader)) {
            return Ok(());
        }
        let Some(room) = self.room.checked_sub(1) else {
            self.left_out.set(self.left_out.get() + 1);
            return Ok(());
        };
        self.room = room;
        write(&mut self.encoder.encode_family(&labels)?)
    }

    pub fn gauge(&mut self, labels: &[Value<'_>], value: impl EncodeGaugeValue) -> fmt::Result {
        self.sample(labels, |encoder| encoder.encode_gauge(&value))
    }

    pub fn counter(&mut self, labels: &[Value<'_>], value: u64) -> fmt::Result {
        self.sample(labels, |encoder| encoder.encode_counter::<NoLabelSet, _, u64>(&value, None))
    }

    /// Writes a counter of seconds without labels.
    pub fn counter_seconds(&mut self, seconds: f64) -> fmt::Result {
        self.sample(&[], |encoder| encoder.encode_counter::<NoLabelSet, _, f64>(&seconds, None))
    }

    pub fn histogram(&mut self, labels: &[Value<'_>], recorded: &Recorded) -> fmt::Result {
        let bounds = BOUNDS_MICROS.iter().map(|micros| *micros as f64 / 1e6);
        let buckets: Vec<(f64, u64)> =
            bounds.chain([f64::INFINITY]).zip(recorded.buckets).collect();
        let (sum, count) = (recorded.total.as_secs_f64(), recorded.count());
        self.sample(labels, |encoder| {
            encoder.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
        })
    }
}
