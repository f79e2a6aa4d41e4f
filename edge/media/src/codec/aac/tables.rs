//! These tables of the standard are needed to skip over AAC's coded data without decoding it (ISO/IEC 14496-3, subpart 4).

/// A canonical Huffman code.
pub(super) struct Codebook {
    /// The number of codewords of each length, from one bit up.
    pub(super) counts: &'static [u8],
    /// What follows each codeword, in code order. A digit is the number of sign bits. `a` is one sign and one escape, `b` two signs and
    /// one escape, and `c` two of each. Empty if the values are signed.
    suffixes: &'static [u8],
}

impl Codebook {
    /// The numbers of sign bits and of escapes that follow a codeword.
    pub(super) fn suffix(&self, index: usize) -> (u8, u8) {
        match self.suffixes.get(index) {
            None => (0, 0),
            Some(b'a') => (1, 1),
            Some(b'b') => (2, 1),
            Some(b'c') => (2, 2),
            Some(digit) => (digit - b'0', 0),
        }
    }
}

const fn signed(counts: &'static [u8]) -> Codebook {
    Codebook { counts, suffixes: &[] }
}

pub(super) const SCALE_FACTORS: Codebook = signed(&[1, 0, 1, 3, 2, 4, 3, 5, 4, 6, 6, 6, 5, 8, 4, 7, 3, 7, 46]);

/// Codebooks 1 to 11.
pub(super) const SPECTRUM: [Codebook; 11] = [
    signed(&[1, 0, 0, 0, 8, 0, 24, 0, 24, 8, 16]),
    signed(&[0, 0, 1, 1, 7, 24, 15, 19, 14]),
    Codebook {
        counts: &[1, 0, 0, 4, 2, 6, 3, 5, 15, 15, 8, 9, 3, 3, 5, 2],
        suffixes: b"011112222232343311223232331221224334323244332333223243344233333344442233434443233",
    },
    Codebook {
        counts: &[0, 0, 0, 10, 6, 0, 9, 21, 8, 14, 11, 2],
        suffixes: b"433331202222121144443333333333332222222222221111444444333333333433344422222243333",
    },
    signed(&[1, 0, 0, 4, 4, 0, 4, 12, 12, 12, 18, 10, 4]),
    signed(&[0, 0, 0, 9, 0, 16, 13, 8, 23, 8, 4]),
    Codebook {
        counts: &[1, 0, 2, 1, 0, 4, 5, 10, 14, 15, 8, 4],
        suffixes: b"0112221122211222222221122212122222222211222222222222112222222222",
    },
    Codebook {
        counts: &[0, 0, 1, 5, 7, 10, 14, 15, 8, 4],
        suffixes: b"2212120112222222221122222222221212222222121222222222221212222112",
    },
    Codebook {
        counts: &[1, 0, 2, 1, 0, 4, 3, 8, 11, 20, 31, 38, 32, 14, 4],
        suffixes: b"0112221122211222222221122222221212222222212222222212221222212222112222222222222122212222222222222222\
                    222212212222222122222222222222212212222122222222222222222222222222222",
    },
    Codebook {
        counts: &[0, 0, 0, 3, 8, 14, 17, 25, 31, 41, 22, 8],
        suffixes: b"2222112222211222202211222222222222121222222222222121222222222222222222122222122222222222222222121222\
                    222212222221222222222222222221212122222222222222212122212221222222122",
    },
    Codebook {
        counts: &[0, 0, 0, 2, 6, 7, 16, 59, 55, 95, 43, 6],
        suffixes: b"02c11222222121222222211222222222222222bbbbb2b121b2bbbb22222bb22bbb22b2bbb2b22bb2221bb222212bb22b2b22\
                    22222b221222222122222222222222122222222222a222222a21222222222222222222222222222222122222222222222222\
                    21222222222222222222222222222112222222222222222222222222212212122212222211222212212112112",
    },
];

/// The widths of scale factor bands, as pairs of a width and the number of bands that have it.
pub(super) type Bands = &'static [(u8, u8)];

#[rustfmt::skip]
pub(super) const fn long_bands(rate_index: u8) -> Bands {
    match rate_index {
        0 | 1 => &[(4, 14), (8, 5), (12, 5), (16, 2), (24, 1), (28, 1), (36, 1), (44, 1), (64, 11)],
        2 => &[(4, 14), (8, 4), (12, 3), (16, 3), (20, 1), (24, 2), (28, 1), (36, 1), (40, 18)],
        3 | 4 => &[(4, 10), (8, 7), (12, 4), (16, 2), (20, 2), (24, 2), (28, 2), (32, 19), (96, 1)],
        5 => &[(4, 10), (8, 7), (12, 4), (16, 2), (20, 2), (24, 2), (28, 2), (32, 22)],
        6 | 7 => &[(4, 11), (8, 10), (12, 4), (16, 3), (20, 2), (24, 2), (28, 2), (32, 1), (36, 2), (40, 1), (44, 1), (48, 1), (52, 2), (64, 5)],
        8..=10 => &[(8, 11), (12, 9), (16, 4), (20, 3), (24, 2), (28, 2), (32, 1), (36, 1), (40, 2), (44, 1), (48, 1), (52, 1), (56, 1), (60, 1), (64, 3)],
        _ => &[(12, 13), (16, 7), (20, 4), (24, 3), (28, 2), (32, 1), (36, 2), (40, 1), (44, 1), (48, 1), (52, 1), (56, 1), (60, 1), (64, 1), (80, 1)],
    }
}

pub(super) const fn short_bands(rate_index: u8) -> Bands {
    match rate_index {
        0..=2 => &[(4, 6), (8, 3), (16, 1), (28, 1), (36, 1)],
        3..=5 => &[(4, 5), (8, 3), (12, 3), (16, 3)],
        6 | 7 => &[(4, 7), (8, 3), (12, 2), (16, 2), (20, 1)],
        8..=10 => &[(4, 8), (8, 2), (12, 2), (16, 1), (20, 2)],
        _ => &[(4, 7), (8, 4), (12, 1), (16, 1), (20, 2)],
    }
}

/// How many bands the Main profile predicts.
pub(super) const fn predicted_bands(rate_index: u8) -> usize {
    match rate_index {
        0 | 1 => 33,
        2 => 38,
        3..=5 => 40,
        6 | 7 => 41,
        8..=10 => 37,
        _ => 34,
    }
}
