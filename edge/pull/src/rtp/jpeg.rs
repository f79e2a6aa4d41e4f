//! Rebuilds the headers that RTP removes from a JPEG (RFC 2435). Decoders assume the standard Huffman tables.

const TABLE_LEN: usize = 64;
/// ITU-T T.81, table K.1, in zigzag order.
const LUMINANCE: [u8; TABLE_LEN] = [
    16, 11, 12, 14, 12, 10, 16, 14, 13, 14, 18, 17, 16, 19, 24, 40, 26, 24, 22, 22, 24, 49, 35, 37, 29, 40, 58, 51, 61,
    60, 57, 51, 56, 55, 64, 72, 92, 78, 64, 68, 87, 69, 55, 56, 80, 109, 81, 87, 95, 98, 103, 104, 103, 62, 77, 113,
    121, 112, 100, 120, 92, 101, 103, 99,
];
/// Table K.2. All later entries are 99.
const CHROMINANCE: [u8; 14] = [17, 18, 18, 24, 21, 24, 47, 26, 26, 47, 99, 66, 56, 66];
const START_OF_IMAGE: [u8; 2] = [0xFF, 0xD8];

#[derive(Debug, Default)]
pub(super) struct Jpeg {
    /// The width and height from the SDP. RTP has only a byte for each, in units of 8 pixels.
    dimensions: Option<(u16, u16)>,
    /// The newest quantization tables, each after its precision and ID. A camera may send them only once.
    tables: Vec<Vec<u8>>,
    /// The offset that the next fragment must have.
    offset: usize,
}

impl Jpeg {
    pub(super) fn new(dimensions: Option<(u16, u16)>) -> Self {
        Self { dimensions, ..Self::default() }
    }

    /// `None` if the payload is malformed or does not continue the frame.
    pub(super) fn append(&mut self, payload: &[u8], frame: &mut Vec<u8>) -> Option<()> {
        let (&[_, a, b, c, kind, quality, width, height], mut scan) = payload.split_first_chunk()?;
        let restart_interval = if kind & 0x40 == 0 { &[0, 0] } else { scan.split_off(..4)?.get(..2)? };
        let offset = u32::from_be_bytes([0, a, b, c]) as usize;
        if offset == 0 {
            self.read_tables(quality, &mut scan)?;
            frame.clear();
            // Some cameras leave their own headers in place.
            if !scan.starts_with(&START_OF_IMAGE) {
                let (width, height) = match self.dimensions {
                    Some((sdp_width, sdp_height)) if sdp_width.max(sdp_height) > 8 * 255 || width == 0 => {
                        (sdp_width, sdp_height)
                    }
                    Some(_) | None => (8 * u16::from(width), 8 * u16::from(height)),
                };
                self.write_headers(kind, width, height, restart_interval, frame)?;
            }
        } else if offset != self.offset || frame.is_empty() {
            return None;
        }
        self.offset = offset + scan.len();
        frame.extend_from_slice(scan);
        Some(())
    }

    /// A quality below 128 scales the standard tables. With a higher one, the packet has the tables.
    fn read_tables(&mut self, quality: u8, data: &mut &[u8]) -> Option<()> {
        if quality < 128 {
            let quality = u32::from(quality.clamp(1, 99));
            let percent = if quality < 50 { 5_000 / quality } else { 200 - 2 * quality };
            let scale = |entry: &u8| u8::try_from((u32::from(*entry) * percent + 50) / 100).unwrap_or(u8::MAX).max(1);
            let table = |id, start: &[u8]| {
                [id].into_iter().chain(start.iter().chain(&[99; TABLE_LEN]).take(TABLE_LEN).map(scale)).collect()
            };
            self.tables = vec![table(0, &LUMINANCE), table(1, &CHROMINANCE)];
            return Some(());
        }
        let &[_, precisions, high, low] = data.split_off(..4)?.first_chunk()?;
        let mut tables = data.split_off(..usize::from(u16::from_be_bytes([high, low])))?;
        if !tables.is_empty() {
            let table = |id: u8| {
                let is_wide = precisions >> id & 1;
                Some([&[is_wide << 4 | id], tables.split_off(..TABLE_LEN << is_wide)?].concat())
            };
            self.tables = (0..3).map_while(table).collect();
        }
        Some(())
    }

    fn write_headers(
        &self,
        kind: u8,
        width: u16,
        height: u16,
        restart_interval: &[u8],
        frame: &mut Vec<u8>,
    ) -> Option<()> {
        let last_table = u8::try_from(self.tables.len().checked_sub(1)?).ok()?;
        let [w0, w1] = width.to_be_bytes();
        let [h0, h1] = height.to_be_bytes();
        let sampling = 0x21 + (kind & 1);
        // DQT, DRI, SOF0 and SOS.
        let segments: [(u8, &[u8]); 4] = [
            (0xDB, &self.tables.concat()),
            (0xDD, restart_interval),
            (0xC0, &[8, h0, h1, w0, w1, 3, 1, sampling, 0, 2, 0x11, last_table.min(1), 3, 0x11, last_table]),
            (0xDA, &[3, 1, 0, 2, 0x11, 3, 0x11, 0, 63, 0]),
        ];
        frame.extend(START_OF_IMAGE);
        for (marker, body) in segments {
            frame.extend([&[0xFF, marker], &u16::try_from(body.len() + 2).ok()?.to_be_bytes(), body].concat());
        }
        Some(())
    }
}
