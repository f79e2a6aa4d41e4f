//! The tables of docs/access.md.

use super::*;
use crate::TokenId;
use Relation::{Administrator, Audience, Manager, Owner, Public, Token};
use time::{Duration, OffsetDateTime};

const COLUMNS: [Relation; 4] = [Manager, Token, Audience, Public];
const NOW_MS: u64 = 1_000_000;
const TRIM: Trim = Trim { from_ms: 5_000, to_ms: None };

fn public() -> Periods {
    Periods::always(Visibility::Public)
}

fn private() -> Periods {
    Periods::always(Visibility::Private)
}

fn finished() -> RecordingFacts {
    RecordingFacts { started_ms: 200_000, stopped_ms: Some(300_000), ..RecordingFacts::default() }
}

fn play(who: Who, periods: &Periods, recording: &RecordingFacts) -> Decision {
    decide(who, What::Recording(periods, recording), Action::Play, NOW_MS)
}

/// From when on each column plays the recording.
fn row(periods: Periods, recording: RecordingFacts) -> [Option<u64>; 4] {
    COLUMNS.map(|relation| play(Who::with(relation), &periods, &recording).ok().map(|allow| allow.interval.from_ms))
}

#[test]
fn live_media_opens_with_the_period_of_each_relation() {
    let live = |periods: Periods| COLUMNS.map(|relation| periods.live_from_ms(Who::with(relation), NOW_MS));
    let rehearsed = Rehearsal { is_active: false, media_ms: Some(1_000) };
    let rehearsing = Rehearsal { is_active: true, ..rehearsed };
    let not_live = Err(Deny::NotLive);
    assert_eq!(live(Periods { rehearsal: rehearsing, ..public() }), [Ok(0), not_live, not_live, not_live]);
    assert_eq!(live(Periods { rehearsal: rehearsing, ..private() }), [Ok(0), not_live, not_live, Err(Deny::Private)]);
    assert_eq!(live(Periods { rehearsal: rehearsed, ..public() }), [Ok(0), Ok(3_000), Ok(3_000), Ok(3_000)]);
    let with_audience = Periods { audience_media_ms: Some(5_000), ..private() };
    assert_eq!(live(with_audience), [Ok(0), Ok(0), Ok(7_000), Err(Deny::Private)]);
    let opened = Periods { visibility: Visibility::Unlisted, private_media_ms: Some(9_000), ..with_audience };
    assert_eq!(live(opened), [Ok(0), Ok(0), Ok(7_000), Ok(11_000)]);
    assert_eq!(live(Periods { audience_media_ms: Some(50_000), ..opened })[2], Ok(11_000));
    assert_eq!(live(Periods { is_suspended: true, ..public() }), [Err(Deny::Hidden); 4]);
}

#[test]
fn a_recording_keeps_its_audience() {
    let all = Some(0);
    assert_eq!(row(public(), finished()), [all; 4]);
    assert_eq!(row(private(), finished()), [all, all, all, None]);
    assert_eq!(row(public(), RecordingFacts { is_private: true, ..finished() }), [all, all, all, None]);
    assert_eq!(row(public(), RecordingFacts { is_draft: true, ..finished() }), [all, None, None, None]);
    assert_eq!(row(public(), RecordingFacts { has_failed: true, ..finished() }), [all, None, None, None]);
    assert_eq!(row(public(), RecordingFacts { has_expired: true, ..finished() }), [None; 4]);
    let trimmed = RecordingFacts { trim: Some(TRIM), ..finished() };
    let trims = COLUMNS.map(|relation| play(Who::with(relation), &public(), &trimmed).unwrap().trim);
    assert_eq!(trims, [None, Some(TRIM), Some(TRIM), Some(TRIM)]);
}

#[test]
fn the_audience_rewinds_only_in_what_was_received_for_it() {
    let all = Some(0);
    let draft = RecordingFacts { is_draft: true, is_private: true, broadcast_ms: Some(100_000), ..finished() };
    assert_eq!(row(private(), draft), [all, all, all, None]);
    assert_eq!(row(private(), RecordingFacts { broadcast_ms: Some(300_000), ..draft }), [all, None, None, None]);
    assert_eq!(row(private(), RecordingFacts { is_always_on: true, ..draft }), [all, all, None, None]);
    assert_eq!(row(public(), RecordingFacts { is_always_on: true, is_private: false, ..draft }), [all; 4]);
    for (began_ms, rewinds_to) in [(100_000, all), (250_000, Some(252_000)), (299_000, None)] {
        let expected = [all, all, rewinds_to, None];
        assert_eq!(row(Periods { audience_media_ms: Some(began_ms), ..private() }, draft), expected);
        assert_eq!(row(private(), RecordingFacts { review_media_ms: Some(began_ms), ..draft }), expected);
    }
    let went_live = Rehearsal { is_active: false, media_ms: Some(200_001) };
    assert_eq!(row(Periods { rehearsal: went_live, ..private() }, draft), [all, None, None, None]);
}

#[test]
fn only_an_account_changes_a_stream() {
    let may = |who, periods, action| decide(who, What::Stream(&periods), action, NOW_MS).map(drop);
    let relations = [Administrator, Owner, Manager, Audience, Public].map(Who::with);
    let forbidden = Err(Deny::Forbidden);
    let manage = relations.map(|who| may(who, private(), Action::Manage));
    assert_eq!(manage, [Ok(()), Ok(()), Ok(()), forbidden, Err(Deny::Private)]);
    assert_eq!(relations.map(|who| may(who, public(), Action::Own)), [Ok(()), Ok(()), forbidden, forbidden, forbidden]);
    assert_eq!(may(Who::unrevoked(CredentialKind::Preview), public(), Action::Manage), forbidden);
    let suspended = Periods { is_suspended: true, ..public() };
    assert_eq!(relations.map(|who| may(who, suspended, Action::See).is_ok()), [true, false, false, false, false]);
}

#[test]
fn a_credential_gives_no_more_than_its_issuer_has() {
    use CredentialKind as Kind;
    let issuers = [Issuer::Account(Owner), Issuer::Account(Audience), Issuer::Blocked, Issuer::Closed];
    let gives = |credential| issuers.map(|issuer| Who { credential, issuer }.relation());
    for credential in [Kind::Preview, Kind::Download, Kind::StreamKey, Kind::Consent] {
        assert_eq!(gives(credential), [Some(Manager), None, None, None]);
    }
    for credential in [Kind::Token, Kind::Restream] {
        assert_eq!(gives(credential), [Some(Token), None, None, None]);
    }
    assert_eq!(gives(Kind::Link), [Some(Token), None, None, Some(Token)]);
    assert_eq!(gives(Kind::Own(Token)), [Some(Token), Some(Audience), None, None]);
    assert_eq!(gives(Kind::Own(Public)), [Some(Public), Some(Public), None, None]);
    assert_eq!(gives(Kind::Programme), [Some(Owner), Some(Audience), Some(Public), Some(Public)]);
}

#[test]
fn a_tokens_id_tells_its_relation() {
    let random = [7; 16];
    let relation = |token| Who::holding(Some(token)).relation();
    let own = [Public, Audience, Token, Owner].map(|taken_as| relation(TokenId::own(taken_as, random)));
    assert_eq!(own, [Public, Audience, Token, Token].map(Some));
    assert!(TokenId::own(Audience, random).is_guest());
    let issued = [TokenId::preview(random), TokenId::guest(random), TokenId::from_bytes(random)].map(relation);
    assert_eq!(issued, [Manager, Token, Token].map(Some));
    assert_eq!(public().live_from_ms(Who::holding(Some(TokenId::clip(random))), NOW_MS), Err(Deny::Hidden));
}

#[test]
fn an_email_that_was_typed_after_it_was_listed_admits_nobody() {
    let listed_at = OffsetDateTime::UNIX_EPOCH + Duration::DAY;
    let listed = Account { listed_at: Some(listed_at), ..Account::default() };
    let claimed = [None, Some(listed_at - Duration::SECOND), Some(listed_at + Duration::SECOND)];
    let issuers = claimed.map(|email_claimed_at| Account { email_claimed_at, ..listed }.issuer());
    assert_eq!(issuers, [Audience, Audience, Public].map(Issuer::Account));
    assert_eq!(Account { is_blocked: true, ..listed }.issuer(), Issuer::Blocked);
    assert_eq!(Account { is_blocked: true, is_offered: true, ..listed }.issuer(), Issuer::Account(Manager));
}

#[test]
fn a_clip_gives_its_interval_and_nothing_else() {
    let interval = Interval { from_ms: 250_000, to_ms: Some(260_000) };
    let grant = ClipGrant { interval, expires_ms: NOW_MS + 1 };
    let clip = Who::unrevoked(CredentialKind::Clip(grant));
    let draft = RecordingFacts { is_draft: true, trim: Some(TRIM), ..finished() };
    assert_eq!(play(clip, &private(), &draft), Ok(Allow { interval, trim: None, until_ms: Some(NOW_MS + 1) }));
    let later = RecordingFacts { started_ms: 400_000, stopped_ms: None, ..finished() };
    for recording in [later, RecordingFacts { has_expired: true, ..draft }] {
        assert_eq!(play(clip, &public(), &recording), Err(Deny::Hidden));
    }
    let expired = Who::unrevoked(CredentialKind::Clip(ClipGrant { expires_ms: NOW_MS, ..grant }));
    for who in [expired, Who { issuer: Issuer::Closed, ..clip }] {
        assert_eq!(play(who, &private(), &draft), Err(Deny::Withdrawn));
    }
}

#[test]
fn a_programme_needs_consent_for_what_is_closed_to_its_viewers() {
    let open = Programme {
        visibility: Visibility::Public,
        has_audience: false,
        is_managed_by_issuer: true,
        has_consent: false,
    };
    let closed = Programme { visibility: Visibility::Private, ..open };
    let programmes =
        [open, Programme { has_audience: true, ..closed }, closed, Programme { has_consent: true, ..open }];
    let reruns = |relation, recording: RecordingFacts| {
        let who = Who { credential: CredentialKind::Programme, issuer: Issuer::Account(relation) };
        let rerun = |programme| decide(who, What::Recording(&public(), &recording), Action::Rerun(programme), NOW_MS);
        programmes.map(|programme| rerun(programme).map(|allow| allow.trim))
    };
    let needs_consent = Err(Deny::NeedsConsent);
    let whole = Ok(None);
    let trimmed = Ok(Some(TRIM));
    assert_eq!(reruns(Public, finished()), [whole; 4]);
    let private = RecordingFacts { is_private: true, ..finished() };
    assert_eq!(reruns(Manager, private), [needs_consent, whole, whole, whole]);
    assert_eq!(reruns(Audience, private), [Err(Deny::Withdrawn); 4]);
    let draft = RecordingFacts { is_draft: true, ..finished() };
    assert_eq!(reruns(Manager, draft), [needs_consent, needs_consent, whole, whole]);
    let replay = RecordingFacts { trim: Some(TRIM), ..finished() };
    assert_eq!(reruns(Manager, replay), [trimmed; 4]);
}
