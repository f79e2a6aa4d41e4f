//! Signs that text was decoded with the wrong code page.

use std::{collections::BTreeSet, iter};

/// Counting stops here, far above what any file is forgiven.
const COUNT_MAX: usize = 1_000;
/// Where Western languages put the letters whose bytes are other letters in Central European, Baltic, Turkish or Macintosh code pages, so that
/// `Dveře` is not taken for `Dveøe`. `V` is a vowel, `C` a consonant, `L` either, and `_` no letter.
const WESTERN_USES: [(char, &str); 22] = [
    ('à', "_à_ CàC iàC uàC _àC ità ttà ltà rtà _là ilà elà olà alà éjà già rà_ dà_ pà_ stà età ià_ çà_ mà_"),
    ('â', "âte âti ât_ âch âce âm ân âbl âg âle âl_ âqu âtr âto âss"),
    ('ã', "ão ãe nhã rmã_ rmãs çã_ çãs crã_ grã_ lhã _fã _lã"),
    ('æ', "CæC _æC ræe ræ_ næ_ læ_ bæ pæi _æ_"),
    ('ç', "çV çã çõ ç_"),
    (
        'è',
        "_è_ fè_ hè_ què suè oè_ tè_ CèCe _ère _ème oète rcè_ ièr ièc ièm ièg ièv Lès_ CèCr Cègl Cèqu Cèch Lènc CèCi CèCo Cèix",
    ),
    ('ê', "Cête Cêt_ Cêté nêtr rêt _êt êm ên ês_ êss cê_ uê _vê _lê bê_ êch êl êv rêp êr"),
    ('ë', "aë eë ië oë uë"),
    ('ì', "edì rdì osì rlì _sì _lì _dì"),
    ('î', "aî oî _îl dîn gît nîm bîm"),
    ('ï', "Vï"),
    ('ð', "rð gð fð áð óð íð úð éð æð ýð öðv ið_ suð aður iður eður iðs iðj guð aðs eðC"),
    ('ñ', "VñV _ñV"),
    ('ò', "Cò_ iò_ uò_ CòC eòC _òC"),
    ('õ', "ões põe"),
    ('ø', "CøC _øC jø sø_ dø_ rø_ bø_ mø_ nø_ _ø_ øer Cøen _øen øst øy"),
    ('ù', "où_ iù_ esù_ erù_ rtù_ enù_ ntù_"),
    ('û', "oût rûl sûr mûr _dû ûch ûte ût_ ûme"),
    ('ý', "ýð nýj _ný ýsi"),
    ('þ', "_þC þá þó þú þæ þö óþ"),
    ('ÿ', "Vÿ"),
    ('œ', "œu œi"),
];
/// The Western words that have no ASCII letter. Words of other scripts turn into such words.
const SHORT_WORDS: &str = "à á å è é í ó ø ö ä ü æ þá þó þú";

/// A character that is not ASCII, with two neighbours on each side.
type Context = [char; 5];

/// In how many different contexts `test` holds.
fn count(text: &str, test: impl Fn(Context) -> bool) -> usize {
    let mut found = BTreeSet::new();
    let mut context = [' '; 5];
    for letter in text.chars().chain(iter::repeat_n(' ', 2)) {
        let [_, earlier, before, this, after] = context;
        context = [earlier, before, this, after, letter];
        if !this.is_ascii() && test(context) && found.insert(context) && found.len() == COUNT_MAX {
            break;
        }
    }
    found.len()
}

fn is_accented(letter: char) -> bool {
    ('À'..='ɏ').contains(&letter) && letter.is_alphabetic()
}

fn is_latin(letter: char) -> bool {
    letter.is_ascii_alphabetic() || is_accented(letter)
}

fn is_vowel(letter: char) -> bool {
    "aeiouàáâäèéêìíóöúüý".contains(letter)
}

/// A letter of a script that puts spaces between words.
fn is_letter(letter: char) -> bool {
    is_latin(letter) || (('Ͱ'..='ۿ').contains(&letter) && letter.is_alphabetic())
}

fn lowercase(letter: char) -> char {
    letter.to_lowercase().next().unwrap_or(letter)
}

/// Counts what no language writes, such as `£ódŸ`, `KŸche` or `Kьche`.
pub(super) fn oddities(text: &str) -> usize {
    count(
        text,
        |context @ [_, _, this, ..]| if is_letter(this) { is_odd_letter(context) } else { is_odd_sign(context) },
    )
}

fn is_odd_letter([_, before, this, after, _]: Context) -> bool {
    if !is_latin(this) && (is_latin(before) || is_latin(after)) {
        return true;
    }
    // Irish writes `hÉireann`, and names are joined as in `LagerÖst`.
    let starts_part = "ÁÉÍÓÚÄÖÜØÅ".contains(this) && after.is_ascii_lowercase();
    matches!(this, 'ƒ' | 'Ÿ') || (before.is_lowercase() && this.is_uppercase() && !starts_part)
}

fn is_odd_sign([earlier, before, this, after, _]: Context) -> bool {
    let ends_word = is_letter(before) && is_letter(earlier);
    let is_inside = is_letter(before) && is_letter(after);
    let is_in_run = [before, after].into_iter().any(|it| it != this && ('¢'..='ÿ').contains(&it) && !"«»".contains(it));
    match this {
        '\u{ad}' | '´' | '·' => is_in_run && !is_inside,
        '“' | '”' | '«' | '»' | '‹' | '›' | '•' | '¶' => is_inside,
        '„' | '‚' | '¡' | '¿' => is_letter(before),
        '®' | '™' | '©' | '€' | '†' => after.is_lowercase() || is_inside || (is_in_run && !ends_word),
        // As in `1ºB`, `Nº`, `Profª` and `5 °C`.
        'º' => is_in_run || ends_word || (after.is_lowercase() && !before.is_ascii_digit() && after != 's'),
        'ª' | '°' => is_in_run || (after.is_lowercase() && !before.is_ascii_digit()),
        '²' => is_in_run || after.is_lowercase(),
        '³' => is_in_run || is_letter(after) || (is_letter(before) && before != 'm'),
        '¼' | '½' | '¾' if before.is_ascii_digit() => false,
        'µ' | '×' => is_in_run || ends_word,
        'ˆ' | '˜' | '¯' | '¸' | '¨' | '¤' => true,
        '¢'..='˿' | '‡' | '‰' => is_in_run || is_letter(before) || is_letter(after),
        // A Western letter and the one after it make one East Asian character.
        _ => this.is_alphabetic() && before.is_ascii_alphabetic() && after.is_ascii_lowercase(),
    }
}

/// Counts the words that other scripts turn into in Windows-1252, such as `Ñêëàä`.
pub(super) fn foreign_words(text: &str) -> usize {
    let is_short = |word: &str| SHORT_WORDS.split(' ').any(|known| known.chars().eq(word.chars().map(lowercase)));
    let words = text.split(|letter| !is_latin(letter)).filter(|word| !word.is_ascii());
    let unknown = words.filter(|word| word.chars().all(is_accented) && !is_short(word)).take(COUNT_MAX).count();
    // A word of one letter stands before a space, and only Icelandic has four accented letters in a row.
    let is_run = |[earlier, before, this, after, _]: Context| {
        let is_glued = !is_latin(before) && is_accented(this) && "´·«‹–—‘’“•".contains(after);
        is_glued || [earlier, before, this, after].into_iter().all(|it| is_accented(it) && it != 'ð')
    };
    unknown.saturating_add(count(text, is_run))
}

/// Counts the characters of Windows-1252 that stand where Western languages do not put them.
pub(super) fn foreign_letters(text: &str) -> usize {
    // No language has both these and the letters of the table.
    let has_caron = text.contains(['š', 'ž']);
    let is_icelandic = !has_caron && text.contains(['ð', 'þ', 'Þ']) && text.contains(['ó', 'ú', 'Ó', 'Ú']);
    count(text, |context| {
        let context @ [_, before, this, after, later] = context.map(lowercase);
        let is_any = |patterns: &str| patterns.split(' ').any(|pattern| fits(context, pattern));
        match this {
            // On a Macintosh, these are `ö`, `é`, `ó`, `ñ` and `í`.
            'š' | 'ž' => is_any("CšC _šf _šl _šb CžC Cž_ ržV _žc _žt _žq _žg ešff"),
            '—' | '–' | '’' => is_any("L—n_ V–o_ V–a_ V–os V–al V–ad Ld’n_ Lr’a_ Lc’a_"),
            'ð' | 'þ' | 'ý' | 'æ' if is_icelandic => false,
            // Czech `č. 1`, or a Cyrillic letter that labels a place.
            'à' | 'á' | 'è' | 'í' if !is_latin(before) && !is_latin(after) => {
                after.is_ascii_digit() || after == ';' || (after == '.' && (later == ' ' || later.is_ascii_digit()))
            }
            // In DOS, this is `ß`.
            'á' => is_any("Váe oá_"),
            _ => WESTERN_USES.into_iter().any(|(letter, uses)| letter == this && (has_caron || !is_any(uses))),
        }
    })
}

/// Whether `context` is an instance of a pattern like those of [`WESTERN_USES`].
fn fits([earlier, before, this, after, later]: Context, pattern: &str) -> bool {
    pattern.split_once(this).is_some_and(|(start, end)| {
        let mut pairs = start.chars().rev().zip([before, earlier]).chain(end.chars().zip([after, later]));
        pairs.all(|(wanted, found)| match wanted {
            'V' => is_vowel(found),
            'C' => is_latin(found) && !is_vowel(found),
            'L' => is_latin(found),
            '_' => !is_latin(found),
            _ => wanted == found,
        })
    })
}

/// Whether `text` has a character of several bytes, other than a letter and closing punctuation of Windows-1252, such as `ß“`.
pub(super) fn has_utf8(text: &str) -> bool {
    let is_closing = |byte: u8| b"\x85\x91\x92\x93\x94\x96\x97\x99\xa0\xab\xae\xb4\xbb".contains(&byte);
    text.matches(|letter: char| !letter.is_ascii())
        .any(|letter| letter < "Ā" || !letter.bytes().skip(1).all(is_closing))
}

/// Whether valid UTF-8 is more likely a word or two of Chinese or Korean: `一楼` in GBK is also `һ¥`. A lone `ß“` is also a letter of N'Ko.
pub(super) fn is_utf8_by_chance(text: &str) -> bool {
    let script = |letter: char| match letter {
        '¢'..='¨' | '¬' | '¯' => Some("signs"),
        'À'..='ɏ' => Some("Latin"),
        'ɐ'..='ʸ' => Some("phonetic"),
        '\u{300}'..='\u{36f}' => Some("marks"),
        'Ͱ'..='Ͽ' => Some("Greek"),
        'Ѡ'..='ҁ' => Some("Church Slavonic"),
        'Ѐ'..='џ' | 'Ҋ'..='ԯ' => Some("Cyrillic"),
        '\u{530}'.. => Some("other"),
        _ => None,
    };
    let mixes_scripts = |[_, before, this, after, _]: Context| {
        !before.is_ascii_lowercase() && script(this).zip(script(after)).is_some_and(|(one, other)| one != other)
    };
    if text.bytes().all(|byte| byte.is_ascii() || (0xa1..0xe0).contains(&byte)) && count(text, mixes_scripts) > 0 {
        return true;
    }
    !has_utf8(text)
        && count(text, |[_, before, this, ..]| before.is_ascii_lowercase() && ('\u{7c0}'..='\u{7ff}').contains(&this))
            > 0
}
