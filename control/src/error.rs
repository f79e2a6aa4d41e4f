//! All request errors, and their mapping to HTTP. `docs/errors.md` lists the same rows.

use crate::domain::{
    account::{PasswordRefused, RefreshRefused},
    quota::Exceeded,
};
use actix_web::{
    HttpResponse, ResponseError,
    http::{
        StatusCode,
        header::{self, HeaderValue},
    },
};
use cluster::{
    Failure, Invalid,
    claims::{ports::StoreError, service::ReserveError},
};
use kit::{kv::KvError, problem::Problem, token::TokenError};
use proto::access::Deny;

/// The `Retry-After` value while a store is unavailable, in seconds.
pub const RETRY_UNAVAILABLE_SECONDS: u64 = 2;

kit::problems! {
    /// A request error. A variant's message is the `detail` that clients see, so it never includes the cause of a 5xx.
    #[derive(Debug, thiserror::Error)]
    pub enum ApiError {
        /// Malformed JSON, query or header.
        #[error("{detail}")]
        BadRequest {
            /// Path into the body, when one field is at fault.
            field: Option<String>,
            detail: String,
        } = BAD_REQUEST "bad-request" "Bad request",
        #[error("{}: {}", .0.field, .0.rule)]
        Invalid(#[from] Invalid) = UNPROCESSABLE_ENTITY "invalid-value" "Invalid value",
        #[error(transparent)]
        CommonPassword(PasswordRefused) = UNPROCESSABLE_ENTITY "common-password" "Common password",
        #[error("the body may have at most {limit} bytes")]
        BodyTooLarge { limit: usize } = PAYLOAD_TOO_LARGE "body-too-large" "Body too large",
        #[error("the body did not arrive within {seconds} s")]
        BodyTimeout { seconds: u64 } = REQUEST_TIMEOUT "body-timeout" "Body did not arrive",
        #[error("the body must be sent as application/json")]
        MediaType = UNSUPPORTED_MEDIA_TYPE "content-type" "Unsupported media type",
        #[error("a valid `Authorization: Bearer` is needed")]
        Unauthenticated = UNAUTHORIZED "unauthenticated" "Not signed in",
        #[error("the access token has expired; refresh it")]
        AccessExpired = UNAUTHORIZED "access-expired" "Access token expired",
        /// Does not reveal whether the email or the password is wrong.
        #[error("wrong email or password")]
        BadLogin = UNAUTHORIZED "bad-login" "Sign-in refused",
        #[error("enter the code of your authenticator app")]
        CodeNeeded = UNAUTHORIZED "code-needed" "Two-factor code needed",
        #[error("this code is wrong or was used before; wait for the next one")]
        WrongCode = FORBIDDEN "wrong-code" "Wrong two-factor code",
        #[error("this account is disabled; contact an administrator")]
        AccountDisabled = FORBIDDEN "account-disabled" "Account disabled",
        #[error("the current password is wrong")]
        WrongPassword = FORBIDDEN "wrong-password" "Wrong password",
        #[error("this link is invalid or has expired; ask an administrator for a new one")]
        ResetInvalid = FORBIDDEN "reset-invalid" "Code not valid",
        /// Does not reveal whether the share link's code is wrong, expired or revoked.
        #[error("this link is invalid or has expired")]
        LinkInvalid = FORBIDDEN "link-invalid" "Link not valid",
        #[error(transparent)]
        RefreshReused(RefreshRefused) = UNAUTHORIZED "refresh-reused" "Refresh token used twice",
        #[error(transparent)]
        RefreshInvalid(RefreshRefused) = UNAUTHORIZED "refresh-invalid" "Refresh token not valid",
        #[error("`?session=cookie` needs the header `X-Keystone: 1`")]
        HeaderMissing = FORBIDDEN "header-missing" "Header missing",
        /// An SSO sign-in failed. The cause is logged.
        #[error("SSO sign-in failed; try again, or ask an administrator")]
        CompanyLogin(#[source] Failure) = FORBIDDEN "company-login-failed" "Company login failed",
        #[error("the SSO provider has not verified this email; verify it there, or ask an administrator about OIDC_TRUST_EMAIL")]
        EmailUnverified = FORBIDDEN "email-unverified" "Email not verified",
        #[error("your company account has no access to this site; ask an administrator")]
        SsoNotAllowed(#[source] Failure) = FORBIDDEN "sso-not-allowed" "Not allowed to sign in",
        #[error("the account with this email is linked to another SSO identity; an administrator can unlink it")]
        SsoAccountConflict = CONFLICT "sso-account-conflict" "Linked to another identity",
        #[error("you are in too many groups for the provider to list; an administrator can limit them to those of this application")]
        SsoGroupsOverage = FORBIDDEN "sso-groups-overage" "Too many groups",
        #[error("sign in again to confirm that it is you")]
        ReauthenticationNeeded = FORBIDDEN "reauthentication-needed" "Sign in again",
        #[error("{0}")]
        QuotaExceeded(Exceeded) = CONFLICT "quota-exceeded" "Quota exceeded",
        #[error("the query took too long and was cancelled; choose a shorter period or more specific words")]
        QueryTooSlow = SERVICE_UNAVAILABLE "query-too-slow" "Query too slow",
        #[error("you do not have permission to do this")]
        Forbidden = FORBIDDEN "forbidden" "Not allowed",
        #[error("you are signed in with this account; another administrator can change it")]
        OwnAccount = CONFLICT "own-account" "Own account",
        #[error("you are the only administrator; appoint another one first")]
        LastAdmin = CONFLICT "last-admin" "Last administrator",
        #[error("sign in to watch this stream")]
        SignInNeeded = FORBIDDEN "sign-in-needed" "Sign-in needed",
        #[error("your account is not in this stream's audience; if your groups have changed, sign in again")]
        NotInAudience = FORBIDDEN "not-in-audience" "Not in the audience",
        #[error("you are in too many groups for the SSO provider to list (groups overage); an administrator can limit them to those of this application")]
        AudienceNeedsGroups = FORBIDDEN "not-in-audience" "Not in the audience",
        #[error("your account is not in this stream's audience, and the SSO provider has not verified its email (OIDC_TRUST_EMAIL) or has changed it to another account's; ask an administrator")]
        AudienceNeedsEmail = FORBIDDEN "not-in-audience" "Not in the audience",
        #[error("this account has no pending invitation; create a password reset link instead")]
        NotInvited = CONFLICT "not-invited" "No pending invitation",
        #[error("this account can only watch; an administrator can change that")]
        WatchOnly = FORBIDDEN "watch-only" "Account can only watch",
        #[error("this account owns streams; name their new owner in transfer_to")]
        OwnsStreams = CONFLICT "owns-streams" "Account owns streams",
        #[error("a stream may have {limit} managers; remove some")]
        TooManyManagers { limit: i64 } = CONFLICT "too-many-managers" "Too many managers",
        #[error("this manager has not accepted yet; ask them to accept under My streams, or with `keystone streams accept`")]
        ManagerNotAccepted = CONFLICT "manager-not-accepted" "Manager has not accepted",
        #[error("this stream has no such clip link")]
        ClipNotFound = NOT_FOUND "clip-not-found" "Clip link not found",
        #[error("a stream may have {limit} valid clip links; revoke some")]
        TooManyClips { limit: i64 } = CONFLICT "too-many-clips" "Too many clip links",
        #[error("PostgreSQL's clock disagrees with the cluster's; correct it first")]
        ClocksDisagree = CONFLICT "clocks-disagree" "Clocks disagree",
        #[error("the stream's access has changed since you read it; read it again, and repeat your change if it still applies")]
        AccessChanged = CONFLICT "access-changed" "Access has changed",
        #[error("the stream has no start time")]
        NotScheduled = CONFLICT "not-scheduled" "Stream not scheduled",
        #[error("this installation sends no mail; an administrator can set SMTP_URL")]
        MailOff = CONFLICT "mail-off" "Mail is off",
        #[error("while anyone can register, only administrators can send mail to an audience")]
        MailRestricted = FORBIDDEN "mail-restricted" "Mail is restricted",
        #[error("there is no such account")]
        UserNotFound = NOT_FOUND "user-not-found" "Account not found",
        #[error("there is no such sign-in; it may have ended")]
        SignInNotFound = NOT_FOUND "sign-in-not-found" "Sign-in not found",
        #[error("there is no such path")]
        RouteNotFound = NOT_FOUND "route-not-found" "Not found",
        #[error("there is no such stream")]
        StreamNotFound = NOT_FOUND "stream-not-found" "Stream not found",
        #[error("this stream has no such token")]
        TokenNotFound = NOT_FOUND "token-not-found" "Token not found",
        #[error("unknown node or wrong secret")]
        NodeUnknown = FORBIDDEN "node-unknown" "Node not known",
        /// An invalid heartbeat. None of it was applied.
        #[error("{why}")]
        HeartbeatRefused { why: String } = UNPROCESSABLE_ENTITY "heartbeat-refused" "Heartbeat refused",
        #[error("no such node is enrolled")]
        NodeNotFound = NOT_FOUND "node-not-found" "Node not found",
        #[error("a node with this id is already enrolled; change it with PATCH, or choose another id")]
        NodeExists = CONFLICT "node-exists" "Node exists",
        #[error("a cluster may have {limit} nodes; remove some")]
        TooManyNodes { limit: i64 } = CONFLICT "too-many-nodes" "Too many nodes",
        #[error("it still has {streams} streams and {sessions} sessions; drain it first, or disconnect them with `?force=1`")]
        NodeBusy { streams: usize, sessions: u64 } = CONFLICT "node-busy" "Node busy",
        #[error("no other node can take streams; use ?force=1 to do it anyway")]
        LastNode = CONFLICT "last-node" "Last node",
        #[error("no running edge has this id; `keystone edges list` and GET /v1/edges show the ids")]
        EdgeNotFound = NOT_FOUND "edge-not-found" "Edge not found",
        #[error("no other edge is ready to take over; start one first")]
        LastEdge = CONFLICT "last-edge" "Last edge",
        /// The session does not exist, is hidden from the caller, or ended more than 10 minutes ago.
        #[error("there is no such session")]
        SessionNotFound = NOT_FOUND "session-not-found" "Session not found",
        #[error("another request is ending this session, or has ended it")]
        SessionEnding = CONFLICT "session-ending" "Session ending",
        #[error("this API key needs the scope {scope}")]
        ScopeMissing { scope: &'static str } = FORBIDDEN "scope-missing" "Scope missing",
        #[error("there is no such API key")]
        ApiKeyNotFound = NOT_FOUND "api-key-not-found" "API key not found",
        #[error("an account may have {limit} API keys; revoke some")]
        TooManyApiKeys { limit: i64 } = CONFLICT "too-many-api-keys" "Too many API keys",
        #[error("there is no such picture")]
        PictureNotFound = NOT_FOUND "picture-not-found" "Picture not found",
        #[error("this stream has no such output")]
        OutputNotFound = NOT_FOUND "output-not-found" "Output not found",
        #[error("the stream has no source")]
        SourceNotFound = NOT_FOUND "source-not-found" "Source not found",
        #[error("only an administrator can set a source, unless SOURCES_FOR_USERS is set")]
        SourcesRestricted = FORBIDDEN "sources-restricted" "Sources are restricted",
        #[error("a stream may have {limit} outputs; delete some")]
        TooManyOutputs { limit: i64 } = CONFLICT "too-many-outputs" "Too many outputs",
        #[error("a range may cover at most {limit} {unit}; request a shorter one")]
        RangeTooLong { limit: u64, unit: &'static str } = UNPROCESSABLE_ENTITY "range-too-long" "Range too long",
        #[error("there is no such recording")]
        RecordingNotFound = NOT_FOUND "recording-not-found" "Recording not found",
        #[error("this installation does not record streams; an administrator can set RECORDINGS_URL")]
        RecordingsOff = CONFLICT "recordings-off" "Recordings are off",
        #[error("the stream is not live")]
        StreamNotLive = CONFLICT "stream-not-live" "Stream not live",
        #[error("there is no such stream key")]
        KeyNotFound = NOT_FOUND "key-not-found" "Stream key not found",
        #[error("the stream is already live; try again in {retry_after} s, or use takeover=1 to replace the publisher")]
        StreamBusy { retry_after: u64 } = CONFLICT "stream-busy" "Stream busy",
        #[error("no node can take the stream: {why}")]
        NoNode { why: String } = SERVICE_UNAVAILABLE "node-unavailable" "No node available",
        #[error("too many event streams are open here; try again")]
        TooManyListeners = SERVICE_UNAVAILABLE "too-many-listeners" "Too many event streams",
        /// The account has reached its per-process limit of event streams.
        #[error("an account may have {limit} event streams open at one control-api; close some")]
        TooManyEventStreams { limit: usize } = CONFLICT "too-many-event-streams" "Too many event streams",
        #[error("this path allows only {allow}")]
        MethodNotAllowed { allow: String } = METHOD_NOT_ALLOWED "method-not-allowed" "Method not allowed",
        #[error("this site is invite-only; ask an administrator for an invitation")]
        RegistrationClosed = FORBIDDEN "registration-closed" "Registration closed",
        #[error("an account with this email already exists")]
        EmailTaken = CONFLICT "email-taken" "Email taken",
        #[error("this address is taken; choose another")]
        HandleTaken = CONFLICT "handle-taken" "Handle taken",
        #[error("an account may have {limit} streams")]
        TooManyStreams { limit: i64 } = CONFLICT "too-many-streams" "Too many streams",
        #[error("a stream may have {limit} valid tokens; revoke some")]
        TooManyTokens { limit: i64 } = CONFLICT "too-many-tokens" "Too many tokens",
        #[error("a stream may have {limit} named stream keys; revoke some")]
        TooManyKeys { limit: i64 } = CONFLICT "too-many-keys" "Too many stream keys",
        #[error("there is no such webhook")]
        WebhookNotFound = NOT_FOUND "webhook-not-found" "Webhook not found",
        #[error("the limit is {limit} webhooks; delete one first")]
        TooManyWebhooks { limit: i64 } = CONFLICT "too-many-webhooks" "Too many webhooks",
        #[error("a request with this Idempotency-Key is in progress")]
        IdempotencyBusy = CONFLICT "idempotency-busy" "Request under way",
        #[error("this Idempotency-Key was used for another request")]
        IdempotencyMismatch = UNPROCESSABLE_ENTITY "idempotency-mismatch" "Idempotency-Key used before",
        #[error("too many requests; try again in {retry_after} s")]
        RateLimited { retry_after: u64 } = TOO_MANY_REQUESTS "rate-limited" "Too many requests",
        #[error("too many reports, exports or lists are being read at once; try again")]
        TooManyQueries = TOO_MANY_REQUESTS "rate-limited" "Too many requests",
        #[error("too many uploads are in progress; try again")]
        TooManyUploads = TOO_MANY_REQUESTS "too-many-uploads" "Too many uploads",
        #[error("too many people are signing in right now; try again")]
        Busy = SERVICE_UNAVAILABLE "busy" "Busy",
        #[error("the database is unavailable; retry later")]
        PostgresUnavailable(#[source] StoreError) = SERVICE_UNAVAILABLE "dependency-unavailable" "Temporarily unavailable",
        #[error("Redis is unavailable; retry later")]
        RedisUnavailable(#[source] KvError) = SERVICE_UNAVAILABLE "dependency-unavailable" "Temporarily unavailable",
        /// The cluster's secrets are not loaded yet, because PostgreSQL has been unavailable since startup.
        #[error("not ready yet; try again")]
        NotReady = SERVICE_UNAVAILABLE "not-ready" "Not ready",
        /// It took longer than [`crate::routes::ANSWER_MAX`]; the handler still runs to completion.
        #[error("the request timed out; it may still complete, so check before you try again")]
        TimedOut = SERVICE_UNAVAILABLE "timed-out" "Took too long",
        #[error("internal error; search the log for the request id")]
        Internal(#[source] Box<dyn std::error::Error + Send + Sync>) = INTERNAL_SERVER_ERROR "internal" "Internal error",
    }
}

impl ApiError {
    /// A malformed request where no single field is at fault.
    pub fn bad_request(detail: impl Into<String>) -> Self {
        Self::BadRequest { field: None, detail: detail.into() }
    }

    /// The failure of a statistics query or a search, where a timeout does not mean an outage.
    pub fn of_report(error: StoreError) -> Self {
        if crate::store::pg::timed_out(&error) { Self::QueryTooSlow } else { error.into() }
    }

    /// An internal error, with its cause for the log.
    pub fn internal(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Internal(cause.into())
    }

    /// An internal error whose cause is converted to text, because it cannot be sent between threads.
    pub fn internal_text(cause: impl std::fmt::Display) -> Self {
        Self::Internal(cause.to_string().into())
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "most failures have no time after which they end")]
    fn retry_after(&self) -> Option<u64> {
        match self {
            Self::RateLimited { retry_after } | Self::StreamBusy { retry_after } => Some(*retry_after),
            Self::IdempotencyBusy | Self::Busy | Self::NotReady => Some(1),
            Self::PostgresUnavailable(_)
            | Self::RedisUnavailable(_)
            | Self::NoNode { .. }
            | Self::TooManyListeners
            | Self::TooManyQueries
            | Self::TooManyUploads
            | Self::TimedOut => Some(RETRY_UNAVAILABLE_SECONDS),
            _ => None,
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "most failures are of no field")]
    fn field(&self) -> Option<&str> {
        match self {
            Self::BadRequest { field, .. } => field.as_deref(),
            Self::Invalid(invalid) => Some(invalid.field),
            Self::AudienceNeedsGroups => Some("groups"),
            Self::AudienceNeedsEmail => Some("email"),
            Self::CommonPassword(_) => Some("password"),
            Self::QuotaExceeded(exceeded) => Some(exceeded.quota.as_str()),
            _ => None,
        }
    }
}

/// A refused change of a stream. A caller who may not see the stream does not learn that it exists.
impl From<Deny> for ApiError {
    fn from(deny: Deny) -> Self {
        match deny {
            Deny::Forbidden | Deny::NeedsConsent | Deny::NotLive => Self::Forbidden,
            Deny::Hidden | Deny::Private | Deny::Withdrawn => Self::StreamNotFound,
        }
    }
}

impl ResponseError for ApiError {
    fn status_code(&self) -> StatusCode {
        self.row().status
    }

    fn error_response(&self) -> HttpResponse {
        let detail = self.to_string();
        let problem =
            Problem { row: self.row(), detail: &detail, field: self.field(), retry_after: self.retry_after() };
        let mut response = problem.response();
        if self.row().status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if let Self::MethodNotAllowed { allow } = self
            && let Ok(value) = HeaderValue::from_str(allow)
        {
            response.headers_mut().insert(header::ALLOW, value);
        }
        response
    }
}

impl From<RefreshRefused> for ApiError {
    fn from(why: RefreshRefused) -> Self {
        if why == RefreshRefused::Reused { Self::RefreshReused(why) } else { Self::RefreshInvalid(why) }
    }
}

impl From<PasswordRefused> for ApiError {
    fn from(why: PasswordRefused) -> Self {
        match why {
            PasswordRefused::Length => Invalid { field: "password", rule: "must have 10 to 256 characters" }.into(),
            PasswordRefused::Common => Self::CommonPassword(why),
        }
    }
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Busy(_) if crate::store::pg::is_over_share(&error) => Self::TooManyQueries,
            StoreError::Unavailable(_) | StoreError::Busy(_) => Self::PostgresUnavailable(error),
            StoreError::Refused(_) => Self::internal(error),
        }
    }
}

impl From<ReserveError> for ApiError {
    fn from(error: ReserveError) -> Self {
        match error {
            ReserveError::Busy { retry_after } => Self::StreamBusy { retry_after },
            ReserveError::NoStream => Self::StreamNotFound,
            ReserveError::NoNode { why } => Self::NoNode { why },
            ReserveError::Store(error) => error.into(),
            ReserveError::Ring(error) => Self::internal(error),
        }
    }
}

impl From<KvError> for ApiError {
    fn from(error: KvError) -> Self {
        match error {
            KvError::Unavailable => Self::RedisUnavailable(error),
            KvError::Refused(_) | KvError::Shape => Self::internal(error),
        }
    }
}

impl From<TokenError> for ApiError {
    fn from(error: TokenError) -> Self {
        match error {
            TokenError::Expired => Self::AccessExpired,
            TokenError::Malformed | TokenError::UnknownKey | TokenError::Signature => Self::Unauthenticated,
        }
    }
}
