//! Reads text files that may be compressed with gzip, encoded in UTF-16, or start with a byte order mark.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;

const GZIP_MAGIC: [u8; 2] = [0x1F, 0x8B];

type Input<'a> = Box<dyn BufRead + 'a>;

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

/// Returns the text of a file as UTF-8 without a byte order mark. Text in any other encoding passes unchanged.
///
/// # Errors
/// If the file cannot be read. Later reads fail with [`io::ErrorKind::InvalidData`] if the file is not valid gzip or UTF-16.
pub(crate) fn decoded<'a>(file: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let (head, mut file) = with_head(Box::new(file))?;
    // Decompress only once: a gzip file may contain itself.
    if head.starts_with(&GZIP_MAGIC) {
        file = Box::new(BufReader::new(MultiGzDecoder::new(file)));
    }
    to_utf8(file)
}

fn to_utf8(file: Input<'_>) -> io::Result<Input<'_>> {
    let (head, mut file) = with_head(file)?;
    let (encoding, mark_length) = match head[..] {
        [0xEF, 0xBB, 0xBF, ..] => (Encoding::Utf8, 3),
        [0xFF, 0xFE, ..] => (Encoding::Utf16Le, 2),
        [0xFE, 0xFF, ..] => (Encoding::Utf16Be, 2),
        // Without a byte order mark, the first character is ASCII in all formats of this program.
        [1..=255, 0, ..] => (Encoding::Utf16Le, 0),
        [0, 1..=255, ..] => (Encoding::Utf16Be, 0),
        _ => (Encoding::Utf8, 0),
    };
    file.consume(mark_length);

    let read_unit = match encoding {
        Encoding::Utf8 => return Ok(file),
        Encoding::Utf16Le => u16::from_le_bytes,
        Encoding::Utf16Be => u16::from_be_bytes,
    };
    Ok(Box::new(BufReader::new(Utf16 { file, read_unit, high_surrogate: None, text: Cursor::default() })))
}

enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
}

/// Returns the first four bytes of a file, and a reader of the whole file.
fn with_head(mut file: Input<'_>) -> io::Result<(Vec<u8>, Input<'_>)> {
    let mut head = Vec::new();
    file.by_ref().take(4).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(file))))
}

/// Converts UTF-16 to UTF-8.
struct Utf16<R> {
    file: R,
    read_unit: fn([u8; 2]) -> u16,
    /// The first half of a surrogate pair whose second half is in the next block.
    high_surrogate: Option<u16>,
    /// The current block.
    text: Cursor<String>,
}

impl<R: Read> Utf16<R> {
    /// Converts the next block of the file. Returns an empty text at the end of the file.
    fn read_block(&mut self) -> io::Result<String> {
        const BLOCK: usize = 1 << 14;

        let mut bytes = Vec::with_capacity(BLOCK);
        self.file.by_ref().take(BLOCK as u64).read_to_end(&mut bytes)?;

        let (pairs, odd_byte) = bytes.as_chunks();
        let mut units = Vec::from_iter(self.high_surrogate.take());
        units.extend(pairs.iter().copied().map(self.read_unit));
        if bytes.len() == BLOCK {
            self.high_surrogate = units.pop_if(|last| (0xD800..0xDC00).contains(last));
        }

        match String::from_utf16(&units) {
            Ok(text) if odd_byte.is_empty() => Ok(text),
            _ => Err(io::Error::new(io::ErrorKind::InvalidData, "invalid UTF-16: half of a character")),
        }
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.text.position() == self.text.get_ref().len() as u64 {
            self.text = Cursor::new(self.read_block()?);
        }
        self.text.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text() {
        // Some surrogate pairs are split between two blocks.
        let text = "{".to_owned() + &"é😀\n".repeat(10_000);
        let units =
            |to_bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(to_bytes).collect::<Vec<u8>>();
        let little = units(u16::to_le_bytes);
        let big = units(u16::to_be_bytes);
        let marked = |mark: &[u8], text: &[u8]| [mark, text].concat();

        for file in [
            text.clone().into_bytes(),
            marked(b"\xEF\xBB\xBF", text.as_bytes()),
            marked(b"\xFF\xFE", &little),
            marked(b"\xFE\xFF", &big),
            little.clone(),
            big,
        ] {
            let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
            packed.write_all(&file).unwrap();
            for file in [file, packed.finish().unwrap()] {
                assert!(io::read_to_string(decoded(&file[..]).unwrap()).unwrap() == text, "{:?}", &file[..4]);
            }
        }

        let cut = decoded(&little[..little.len() - 1]).and_then(io::read_to_string);
        assert_eq!(cut.unwrap_err().to_string(), "invalid UTF-16: half of a character");
        assert_eq!(io::read_to_string(decoded(&b""[..]).unwrap()).unwrap(), "");
    }
}
