//! Follows the frames in a stream by their lengths, without a copy of them.

use crate::frames::LENGTH_BYTES;

/// The place in a stream of frames up to which bytes have passed.
#[derive(Debug, Clone, Copy, Default)]
pub struct Boundary {
    /// As much of the next frame's length as has passed.
    length: [u8; LENGTH_BYTES],
    length_bytes: usize,
    /// The rest of the present frame.
    body_bytes: usize,
    is_foreign: bool,
}

impl Boundary {
    /// Notes the next bytes of the stream.
    pub fn pass(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && !self.is_foreign {
            let passed = self.bytes_left().min(bytes.len());
            let (now, later) = bytes.split_at(passed);
            bytes = later;
            if self.body_bytes > 0 {
                self.body_bytes -= passed;
                continue;
            }
            self.length[self.length_bytes..][..passed].copy_from_slice(now);
            self.length_bytes += passed;
            if self.length_bytes == LENGTH_BYTES {
                self.length_bytes = 0;
                match usize::try_from(i32::from_be_bytes(self.length)) {
                    Ok(length) => self.body_bytes = length,
                    Err(_) => self.is_foreign = true,
                }
            }
        }
    }

    /// The number of bytes until the frame ends, or until its length is known.
    pub fn bytes_left(&self) -> usize {
        match self.body_bytes {
            0 => LENGTH_BYTES - self.length_bytes,
            body_bytes => body_bytes,
        }
    }

    /// True if the next byte begins a frame.
    pub fn is_between_frames(&self) -> bool {
        self.body_bytes == 0 && self.length_bytes == 0 && !self.is_foreign
    }

    /// True if the stream is none of frames. The protocol between nodes begins with a negative length.
    pub fn is_foreign(&self) -> bool {
        self.is_foreign
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frame_boundaries_are_found_however_the_stream_is_split() {
        // Frames of 2, 0 and 5 bytes.
        let stream = b"\0\0\0\x02ab\0\0\0\0\0\0\0\x05hello";
        for step in 1..=stream.len() {
            let mut boundary = Boundary::default();
            let mut ends = Vec::new();
            let mut at = 0;
            while at < stream.len() {
                let passed = step.min(stream.len() - at).min(boundary.bytes_left());
                boundary.pass(&stream[at..at + passed]);
                at += passed;
                if boundary.is_between_frames() {
                    ends.push(at);
                }
            }
            assert_eq!(ends, [6, 10, 19], "in steps of {step}");
            let mut whole = Boundary::default();
            stream.chunks(step).for_each(|chunk| whole.pass(chunk));
            assert!(whole.is_between_frames(), "in chunks of {step}");
        }
        let mut boundary = Boundary::default();
        boundary.pass(b"\xFFOTT\0\0\0\0");
        assert!(boundary.is_foreign() && !boundary.is_between_frames());
    }
}
