//! Reads text files: UTF-8, or UTF-16 with a byte order mark. A file can be compressed with gzip.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};
use flate2::bufread::MultiGzDecoder;
use thiserror::Error;

const GZIP_MAGIC: [u8; 2] = [0x1F, 0x8B];

/// A byte that occurs in no UTF-8 text.
const NOT_UTF8: u8 = 0xFF;

type Input<'a> = Box<dyn BufRead + 'a>;

/// A line of a file has bytes that are not text.
#[derive(Debug, Error)]
#[error("line {line}: expected UTF-8, or UTF-16 with a byte order mark; found other bytes")]
pub(crate) struct EncodingError {
    pub(crate) line: u64,
}

impl From<EncodingError> for io::Error {
    fn from(error: EncodingError) -> Self {
        Self::new(io::ErrorKind::InvalidInput, error)
    }
}

/// Opens a file, or stdin if the path is `-`. See [`decoded`].
///
/// # Errors
/// If the file cannot be read.
pub(crate) fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    if path == Path::new("-") {
        return decoded(io::stdin().lock());
    }
    decoded(BufReader::with_capacity(1 << 16, File::open(path)?))
}

/// Returns the text of a file as UTF-8 without a byte order mark.
///
/// Bytes that are not text stay invalid as UTF-8. The caller counts the lines, so it reports them with [`checked`].
///
/// # Errors
/// If the file cannot be read, or does not begin as a text. Later reads fail if the file is not valid gzip.
pub(crate) fn decoded<'a>(file: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let (head, mut file) = with_head(Box::new(file))?;
    // Decompress only once: a gzip file may contain itself.
    if head.starts_with(&GZIP_MAGIC) {
        file = Box::new(BufReader::new(MultiGzDecoder::new(file)));
    }

    let (head, text) = with_head(to_utf8(file)?)?;
    // UTF-16 without a mark can be valid as UTF-8, but no format has a zero byte beside its first character.
    if matches!(head[..], [0, 1..=255, ..] | [1..=255, 0, ..]) {
        return Err(EncodingError { line: 1 }.into());
    }
    Ok(text)
}

/// Returns a part of a [`decoded`] file as text. The part begins in `first_line`.
pub(crate) fn checked(bytes: &[u8], first_line: u64) -> Result<&str, EncodingError> {
    str::from_utf8(bytes).map_err(|error| {
        let newlines = memchr::memchr_iter(b'\n', &bytes[..error.valid_up_to()]).count();
        EncodingError { line: first_line + newlines as u64 }
    })
}

fn to_utf8(file: Input<'_>) -> io::Result<Input<'_>> {
    let (head, mut file) = with_head(file)?;
    let (encoding, mark_length) = Encoding::for_bom(&head).unwrap_or((UTF_8, 0));
    file.consume(mark_length);
    if encoding == UTF_8 {
        return Ok(file);
    }

    let decoder = Some(encoding.new_decoder_without_bom_handling());
    Ok(Box::new(BufReader::new(Transcoder { file, decoder, block: Cursor::default() })))
}

/// Returns the first four bytes of a file, and a reader of the whole file.
fn with_head(mut file: Input<'_>) -> io::Result<(Vec<u8>, Input<'_>)> {
    let mut head = Vec::new();
    file.by_ref().take(4).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(file))))
}

/// Converts a file to UTF-8, with [`NOT_UTF8`] in place of a malformed character.
///
/// The reader of `encoding_rs_io` writes U+FFFD there, which a correct file can have too.
struct Transcoder<'a> {
    file: Input<'a>,
    /// `None` after the end of the file.
    decoder: Option<Decoder>,
    block: Cursor<Vec<u8>>,
}

impl Read for Transcoder<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.block.fill_buf()?.is_empty()
            && let Some(decoder) = &mut self.decoder
        {
            let bytes = self.file.fill_buf()?;
            let is_last = bytes.is_empty();
            let mut block = vec![0; 1 << 13];
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(bytes, &mut block, is_last);
            self.file.consume(read);
            block.truncate(written);

            match result {
                DecoderResult::Malformed(..) => block.push(NOT_UTF8),
                DecoderResult::InputEmpty if is_last => self.decoder = None,
                DecoderResult::InputEmpty | DecoderResult::OutputFull => {}
            }
            self.block = Cursor::new(block);
        }
        self.block.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn read(file: &[u8]) -> io::Result<String> {
        let mut bytes = Vec::new();
        decoded(BufReader::with_capacity(999, file))?.read_to_end(&mut bytes)?;
        Ok(checked(&bytes, 1)?.to_owned())
    }

    fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    fn gzip(file: &[u8]) -> Vec<u8> {
        let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
        packed.write_all(file).unwrap();
        packed.finish().unwrap()
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        // Some surrogate pairs are split between two blocks.
        let text = "{".to_owned() + &"é😀\u{fffd}\n".repeat(10_000);
        let marked = format!("\u{feff}{text}");
        let [little, big] = [u16::to_le_bytes, u16::to_be_bytes].map(|to_bytes| utf16(&marked, to_bytes));

        for file in [text.clone().into_bytes(), marked.into_bytes(), little, big] {
            for file in [gzip(&file), file] {
                assert!(read(&file).unwrap() == text, "{:?}", &file[..4]);
            }
        }
        assert_eq!(read(b"").unwrap(), "");
    }

    #[test]
    fn other_bytes_are_an_error_with_their_line() {
        let little = |rest: &[u8]| [&utf16("\u{feff}a\nb\n", u16::to_le_bytes), rest].concat();
        for (file, line) in [
            (b"a\ncaf\xE9\nb".to_vec(), 2),
            (b"\xEF\xBB\xBFa\ncaf\xE9".to_vec(), 2),
            (little(b"\x00\xD8c\0\n\0"), 3),
            (little(b"\x00\xDCc\0\n\0"), 3),
            (little(b"\x00\xD8"), 3),
            (little(b"c"), 3),
            (utf16("a\nb", u16::to_le_bytes), 1),
            (utf16("a\nb", u16::to_be_bytes), 1),
        ] {
            for file in [gzip(&file), file] {
                assert_eq!(
                    read(&file).unwrap_err().to_string(),
                    EncodingError { line }.to_string(),
                    "{file:?}"
                );
            }
        }
    }
}
