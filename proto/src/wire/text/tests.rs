use super::*;
use encoding_rs::{IBM866, ISO_2022_JP, ISO_8859_2, KOI8_R, MACINTOSH};

const WESTERN_NAMES: &str = "Küche|Straße|Büro Süd|Außentür|Größe|„Gruß“ für 5 €|Gruß“|Café|Entrée|Arrière-cour|Bâtiment A|Entrepôt|Façade|\
    Salle à manger|Cœur|Fenêtre|Hélène|Noël|Benoît|«\u{a0}été\u{a0}»|Baño|Recepción|Cámara nº 2|¿Qué?|1ª planta|Portão|Recepção|Reuniões|\
    Città|Caffè|Niccolò|Køkken|Værksted|Indgang Øst|Søren|Förråd|Pääovi|Guðrún|2ème étage|Þórður|Eyða hólfi|België|Ann’s office|Hall – east|12 m²|360°|£5|Acme®";

static OTHER_NAMES: [(&Encoding, &str); 17] = [
    (
        WINDOWS_1250,
        "Łódź|Wejście|Brama główna|Piętro|Garaż|Gdańsk|Michał|Dveře|Chodba č. 1|Kuchyně|Dvořák|Dvůr|Čekárna|Kancelář|Střecha",
    ),
    (WINDOWS_1250, "Főbejárat|Műhely|Tető|Kuća|Kovač|Poartă|Recepţie|Bucureşti"),
    (ISO_8859_2, "Łódź|Wejście|Garáž"),
    (WINDOWS_1251, "Склад|Вход 1|Цех|КПП|Я|Въезд|Кухня"),
    (KOI8_R, "Склад|Цех"),
    (IBM866, "Склад|Вход"),
    (WINDOWS_1253, "Είσοδος|Αποθήκη"),
    (WINDOWS_1254, "Giriş|Kapı|Doğu|İstanbul|Şube|Çıkış"),
    (WINDOWS_1255, "כניסה|מחסן"),
    (WINDOWS_1256, "مدخل|مخزن"),
    (WINDOWS_1257, "Įėjimas|Sandėlis|Virtuvė|Rīga|Vārti"),
    (WINDOWS_874, "ประตู|คลัง"),
    (GBK, "正门|仓库|一楼|门|A区|大厅|前台|停车场|学校"),
    (BIG5, "正門|倉庫|大廳"),
    (SHIFT_JIS, "入口|倉庫|玄関|受付|カメラ|日本"),
    (EUC_KR, "정문|창고|입구"),
    (MACINTOSH, "Küche|Café|Entrée|Straße|Hörsaal|Gebäude|Recepción|Baño|Jardín"),
];

fn list(names: &str) -> String {
    names.split('|').fold("name;url\r\n".to_owned(), |list, name| list + name + ";rtsp://192.0.2.1/1\r\n")
}

fn saved(text: &str, encoding: &'static Encoding) -> Vec<u8> {
    let (bytes, _, is_lossy) = encoding.encode(text);
    assert!(!is_lossy, "{text}");
    bytes.into_owned()
}

#[test]
fn unicode_is_read_with_and_without_a_mark() {
    for name in OTHER_NAMES.iter().flat_map(|(_, names)| names.split('|')).chain(WESTERN_NAMES.split('|')) {
        let text = list(name);
        for file in [text.clone(), format!("\u{feff}{text}\u{1a}")] {
            assert_eq!(decode(file.as_bytes()).as_ref(), Ok(&text));
            for order in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(decode(&file.encode_utf16().flat_map(order).collect::<Vec<_>>()).as_ref(), Ok(&text));
            }
        }
    }
}

#[test]
fn one_western_name_is_enough() {
    let names = WESTERN_NAMES.split('|').chain([WESTERN_NAMES]);
    let wrong: Vec<_> = names.filter(|name| decode(&saved(&list(name), WINDOWS_1252)) != Ok(list(name))).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn a_few_names_in_another_code_page_are_refused() {
    let mut accepted = Vec::new();
    for (encoding, names) in OTHER_NAMES {
        for name in names.split('|').chain([names]) {
            match decode(&saved(&list(name).repeat(30), encoding)) {
                Ok(_) => accepted.push(name),
                Err(error) => assert!(error.to_string().contains("save the file as UTF-8"), "{error}"),
            }
        }
    }
    assert!(accepted.is_empty(), "{accepted:?}");
}

#[test]
fn many_names_show_their_code_page_but_hide_no_row_in_another() {
    for (encoding, names) in [
        (
            WINDOWS_1251,
            "Главный вход|Склад готовой продукции|Парковка для гостей|Столовая|Серверная комната|Коридор второго этажа|\
            Запасной выход|Приёмная директора|Лестница|Ворота|Касса|Двор",
        ),
        (
            WINDOWS_1250,
            "Wejście główne|Łódź|Piętro|Garaż|Stołówka|Księgowość|Wyjście południowe|Północ|Załadunek|Część biurowa|\
            Kotłownia|Łącznik|Podwórze|Dział sprzedaży|Urządzenia|Narzędziownia|Przejście|Ogród|Gości",
        ),
        (
            GBK,
            "正门|仓库|一楼|大厅|前台|停车场|会议室|食堂|电梯|走廊|办公室|后门|车间|机房|楼梯|出口|入口|东门|西门|财务室|宿舍|屋顶",
        ),
    ] {
        let file = saved(&list(names), encoding);
        assert_eq!(decode(&file), Ok(list(names)));
        assert!(decode(&[&file, "Küche".as_bytes()].concat()).is_err(), "{names}");
        assert!(decode(&[&file[..], b"K\xfcche"].concat()).ok().is_none_or(|text| text.ends_with("Küche")), "{names}");
    }
}

#[test]
fn a_language_settles_what_spelling_cannot() {
    let file = saved("Omã", WINDOWS_1252);
    assert_eq!(decode_in(&file, Language::parse("pt")).as_deref(), Ok("Omã"));
    assert_eq!(decode_in(&file, Language::parse("ro")), Err(Error::Uncertain { line: 1 }));
    assert_eq!(decode_in(&saved("Склад", WINDOWS_1251), Language::parse("en")), Err(Error::Uncertain { line: 1 }));
}

#[test]
fn a_refusal_names_its_line() {
    for (file, error) in [
        (&b"K\xc3\xbcche\r\nB\xfcro\r\nT\xfcr"[..], Error::Damaged { line: 2 }),
        (b"a\rK\xc3\xbcche;B\xfcro", Error::Uncertain { line: 2 }),
        (b"\xef\xbb\xbfa\n\nB\xfcro", Error::Damaged { line: 3 }),
        (b"a\nK\x81che", Error::Uncertain { line: 2 }),
        (b"\xff\xfea\0\n\0b", Error::Damaged { line: 2 }),
        (b"\xff\xfe\0\0a\0\0\0", Error::Damaged { line: 1 }),
        (&saved("a\n入口", ISO_2022_JP), Error::Damaged { line: 2 }),
        (b"PK\x03\x04", Error::Document),
    ] {
        assert_eq!(decode(file), Err(error), "{file:?}");
    }
}
