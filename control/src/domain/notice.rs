//! The texts of mail to an audience, to owners about their traffic, and to administrators about problems.

use super::{
    calendar,
    quota::{TRAFFIC_WARNING_PERCENT, Traffic},
};
use proto::api::{AnnouncementKind, ClusterProblem, Stream};
use time::{OffsetDateTime, UtcOffset};

/// The most problems that one section of a message lists.
const PROBLEMS_NAMED_MAX: usize = 50;

/// A message in plain text.
#[derive(Debug)]
pub struct Notice {
    pub subject: String,
    pub body: String,
    /// An iCalendar file to attach.
    pub calendar: Option<String>,
}

fn date(at: OffsetDateTime) -> String {
    let at = at.to_offset(UtcOffset::UTC);
    format!("{}, {} {} {}, {:02}:{:02} UTC", at.weekday(), at.day(), at.month(), at.year(), at.hour(), at.minute())
}

/// `origin` is that of the web UI.
pub fn announcement(kind: AnnouncementKind, stream: &Stream, origin: &str) -> Notice {
    let Stream { id, title, owner_name, .. } = stream;
    let link = format!("{origin}/watch/{id}");
    let summary = stream.summary.as_ref().map(|summary| format!("{summary}\n\n")).unwrap_or_default();
    let closing = format!(
        "{summary}You get this message because you are in the audience of this event at {origin}.\n\
         If you cannot sign in there, ask {owner_name} for an account instead of signing up.\n"
    );
    match kind {
        AnnouncementKind::Invitation => {
            let start = stream
                .starts_at
                .map(|at| format!("\nIt starts on {}. The attached calendar file shows your local time.", date(at)));
            let start = start.unwrap_or_default();
            Notice {
                subject: format!("Invitation: {title}"),
                body: format!("{owner_name} invites you to “{title}”.{start}\n\n{link}\n\n{closing}"),
                calendar: calendar::file(stream, &link),
            }
        }
        AnnouncementKind::Replay => Notice {
            subject: format!("Replay: {title}"),
            body: format!("You can now watch the replay of “{title}”.\n\n{link}\n\n{closing}"),
            calendar: None,
        },
    }
}

fn section(heading: &str, problems: &[ClusterProblem], line: fn(&ClusterProblem) -> String) -> String {
    if problems.is_empty() {
        return String::new();
    }
    let mut lines = Vec::from_iter(problems.iter().take(PROBLEMS_NAMED_MAX).map(line));
    if problems.len() > PROBLEMS_NAMED_MAX {
        lines.push(format!("and {} more", problems.len() - PROBLEMS_NAMED_MAX));
    }
    format!("{heading}:\n\n- {}\n\n", lines.join("\n- "))
}

/// One message for all changes, so that a failed switch does not send one per camera. `None` without any.
pub fn problems(started: &[ClusterProblem], ended: &[ClusterProblem], site: &str, origin: &str) -> Option<Notice> {
    let counted = |count: usize| if count == 1 { "1 problem".to_owned() } else { format!("{count} problems") };
    let subject = match (started.len(), ended.len()) {
        (0, 0) => return None,
        (new, 0) => format!("{site}: {} started", counted(new)),
        (0, over) => format!("{site}: {} ended", counted(over)),
        (new, over) => format!("{site}: {} started, {over} ended", counted(new)),
    };
    let started = section("Started", started, ClusterProblem::line);
    let ended = section("Ended, and no longer true", ended, |problem| problem.detail.clone());
    Some(Notice { subject, body: format!("{started}{ended}All current problems: {origin}/admin\n"), calendar: None })
}

pub fn traffic(traffic: Traffic, site: &str, origin: &str) -> Notice {
    let share = if traffic == Traffic::UsedUp { "all".to_owned() } else { format!("{TRAFFIC_WARNING_PERCENT}%") };
    let subject = format!("{site}: you have used {share} of this month's traffic");
    let body = format!(
        "Your streams have used {share} of this month's traffic. With none left, new viewers and replays are refused \
         until the next month begins, or an administrator raises your quota.\n\nYour usage: {origin}/account\n"
    );
    Notice { subject, body, calendar: None }
}
