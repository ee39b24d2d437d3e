//! Tells whether a response will be large, before it is built.

/// A response of more bytes than this is large.
pub const LARGE_RESPONSE_BYTES: usize = 64 << 10;

/// The approximate size of a response. It stops counting once the response is large, so it takes
/// little time however much there is to describe.
#[derive(Debug, Default)]
pub struct Estimate {
    bytes: usize,
}

impl Estimate {
    /// Adds the sizes of some elements of the response.
    pub fn add(&mut self, sizes_bytes: impl IntoIterator<Item = usize>) {
        self.add_each(sizes_bytes, |this, bytes| this.bytes = this.bytes.saturating_add(bytes));
    }

    /// Calls `add` for each of `items`, until the response is large.
    pub fn add_each<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        mut add: impl FnMut(&mut Self, T),
    ) {
        let mut items = items.into_iter();
        while !self.is_large()
            && let Some(item) = items.next()
        {
            add(self, item);
        }
    }

    pub fn is_large(&self) -> bool {
        self.bytes > LARGE_RESPONSE_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn estimate_stops_counting_once_the_response_is_large() {
        let mut estimate = Estimate::default();
        estimate.add([LARGE_RESPONSE_BYTES]);
        assert!(!estimate.is_large());
        estimate.add(std::iter::repeat(1));
        assert_eq!(estimate.bytes, LARGE_RESPONSE_BYTES + 1);
    }
}
