//! Bytes that keep their share of a limit for as long as they are in memory.

use bytes::Bytes;

/// Returns the same bytes. `guard` is dropped with the last slice of them.
pub fn guarded(bytes: Bytes, guard: impl Send + 'static) -> Bytes {
    struct Owner<T> {
        bytes: Bytes,
        _guard: T,
    }

    impl<T> AsRef<[u8]> for Owner<T> {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }

    Bytes::from_owner(Owner { bytes, _guard: guard })
}
