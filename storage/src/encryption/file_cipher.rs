//! AES-256 in counter mode over a whole file: the counter of a byte is its position divided by 16.
//!
//! Lengths and positions stay, and any range is read alone. Nothing is authenticated: the CRC of a batch finds a changed
//! bit, but not a deliberate change. Two contents at one position would reveal their difference.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aws_lc_rs::cipher::{AES_256, EncryptingKey, EncryptionContext, UnboundCipherKey};

use super::KEY_BYTES;

const BLOCK_BYTES: usize = 16;

/// The most bytes that are encrypted for one write.
const PIECE_BYTES: usize = 1 << 20;

/// Alignment of the ciphertext in memory, which a write past the page cache needs.
const ALIGNMENT_BYTES: usize = 4096;

thread_local! {
    /// Holds the ciphertext of a write. It grows as needed, because most threads only make small writes.
    static CIPHERTEXT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// The cipher of one open file.
#[derive(Debug)]
pub(crate) struct FileCipher {
    key: Arc<EncryptingKey>,
    /// The end of the bytes that this cipher has encrypted, whether or not they reached the file.
    used_to: AtomicU64,
    #[cfg(test)]
    material: [u8; KEY_BYTES],
}

impl FileCipher {
    pub(super) fn new(material: &[u8; KEY_BYTES]) -> Self {
        let key = UnboundCipherKey::new(&AES_256, material).and_then(EncryptingKey::ctr);
        Self {
            key: Arc::new(key.expect("the key has the size of AES-256")),
            used_to: AtomicU64::new(0),
            #[cfg(test)]
            material: *material,
        }
    }

    /// The cipher for a second handle of the file. The caller may repeat through one handle what failed through the other,
    /// but only with the same bytes.
    pub(crate) fn for_other_handle(&self) -> Self {
        Self {
            key: Arc::clone(&self.key),
            used_to: AtomicU64::new(self.used_to.load(Ordering::Relaxed)),
            #[cfg(test)]
            material: self.material,
        }
    }

    /// Encrypts `bytes` for `position`, and hands them to `write` in pieces, each with its position. Refuses a position
    /// that it has been given before.
    pub(crate) fn encrypt(
        &self,
        bytes: &[u8],
        mut position: u64,
        mut write: impl FnMut(&[u8], u64) -> io::Result<()>,
    ) -> io::Result<()> {
        if self.used_to.fetch_max(position + bytes.len() as u64, Ordering::Relaxed) > position {
            return Err(io::Error::other(format!("position {position} of an encrypted file would be written twice")));
        }
        #[cfg(test)]
        super::ledger::note(&self.material, position, bytes);
        CIPHERTEXT.with_borrow_mut(|buffer| {
            let needed = ALIGNMENT_BYTES + bytes.len().min(PIECE_BYTES).next_power_of_two();
            if buffer.len() < needed {
                *buffer = vec![0; needed];
            }
            let address = buffer.as_ptr().addr();
            let aligned = &mut buffer[address.next_multiple_of(ALIGNMENT_BYTES) - address..];
            for piece in bytes.chunks(PIECE_BYTES) {
                let ciphertext = &mut aligned[..piece.len()];
                ciphertext.copy_from_slice(piece);
                self.apply(ciphertext, position);
                write(ciphertext, position)?;
                position += piece.len() as u64;
            }
            Ok(())
        })
    }

    /// Decrypts in place the `bytes` that were read at `position`.
    pub(crate) fn decrypt(&self, bytes: &mut [u8], position: u64) {
        self.apply(bytes, position);
    }

    /// Combines `bytes` with the key stream from `position` on.
    fn apply(&self, bytes: &mut [u8], position: u64) {
        // The library begins at the edge of a block, so the bytes before the next edge go through a block of their own.
        let within = (position % BLOCK_BYTES as u64) as usize;
        let (head, rest) = bytes.split_at_mut(bytes.len().min((BLOCK_BYTES - within) % BLOCK_BYTES));
        if !head.is_empty() {
            let (mut block, place) = ([0; BLOCK_BYTES], within..within + head.len());
            block[place.clone()].copy_from_slice(head);
            self.apply_from_block(&mut block, position / BLOCK_BYTES as u64);
            head.copy_from_slice(&block[place]);
        }
        self.apply_from_block(rest, position.div_ceil(BLOCK_BYTES as u64));
    }

    fn apply_from_block(&self, bytes: &mut [u8], block: u64) {
        let counter = EncryptionContext::Iv128(u128::from(block).to_be_bytes().into());
        self.key.less_safe_encrypt(bytes, counter).expect("counter mode takes any length");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encrypted(cipher: &FileCipher, bytes: &[u8], position: u64) -> io::Result<Vec<u8>> {
        let mut file = Vec::new();
        cipher.encrypt(bytes, position, |piece, at| {
            assert_eq!((at, piece.as_ptr().addr() % ALIGNMENT_BYTES), (position + file.len() as u64, 0));
            file.extend_from_slice(piece);
            Ok(())
        })?;
        Ok(file)
    }

    #[test]
    fn any_range_is_read_alone_however_it_was_written() {
        let (cipher, text) = (FileCipher::new(&[1; 32]), (0..100).collect::<Vec<u8>>());
        let parts = text.chunks(7).zip((0..).step_by(7));
        let file: Vec<u8> = parts.flat_map(|(part, at)| encrypted(&cipher, part, at).unwrap()).collect();
        assert_ne!(file, text);
        for (start, end) in (0..40).flat_map(|start| (start..100).map(move |end| (start, end))) {
            let mut range = file[start..end].to_vec();
            cipher.decrypt(&mut range, start as u64);
            assert_eq!(range, text[start..end]);
        }
    }

    #[test]
    fn a_large_write_goes_in_pieces() {
        let (cipher, text) = (FileCipher::new(&[2; 32]), vec![7; PIECE_BYTES + 5]);
        let mut file = encrypted(&cipher, &text, 3).unwrap();
        cipher.decrypt(&mut file, 3);
        assert!(file == text);
    }

    #[test]
    fn a_position_is_used_once_even_if_its_write_failed() {
        let cipher = FileCipher::new(&[3; 32]);
        cipher.encrypt(b"first", 0, |_, _| Err(io::ErrorKind::StorageFull.into())).unwrap_err();
        encrypted(&cipher, b"x", 4).unwrap_err();
        encrypted(&cipher, b"x", 5).unwrap();
    }
}
