"""The oracle: what docs/access.md and docs/recordings.md promise. It does no I/O, and shares no code with Keystone.

Time is counted in frames, which have consecutive numbers across all the broadcasts of one sequence.
"""

from dataclasses import dataclass, field
from enum import IntEnum

FRAME_MS = 500
# No frame has this number, so it ends the ranges that are still growing.
FOREVER = 12**4
NOTHING = range(0)
GRACE_DAYS = 3
CLIP_DAYS = 7
# An administrator that no step changes.
ROOT = "root"
SSO_GROUP = {"eve", "max"}
LISTED = {"eve"}


class Relation(IntEnum):
    NOBODY = 0
    PUBLIC = 1
    AUDIENCE = 2
    TOKEN = 3
    MANAGER = 4


@dataclass
class Account:
    admin: bool = False
    disabled: bool = False
    watch_only: bool = False
    has_seats: bool = True


@dataclass
class Programme:
    set_by: str
    recordings: list[str]
    consented: set[str]
    # Those that have had another owner. The manual does not say whether they return.
    estranged: set[str] = field(default_factory=set)


@dataclass
class Stream:
    owner: str
    visibility: str
    audience: str | None = None
    # Whether each has accepted.
    managers: dict[str, bool] = field(default_factory=dict)
    blocked: set[str] = field(default_factory=set)
    rehearsal: bool = False
    review: bool = False
    replay: str | None = None
    # The page's replay until it was made private. The manual does not say whether it returns there.
    hidden_replay: str | None = None
    # "encoder" or "camera" during a broadcast.
    source: str | None = None
    programme: Programme | None = None
    # What its programmes have been allowed to play.
    aired: set[range] = field(default_factory=set)
    days: int | None = None
    # The size limit, in recordings of equal size.
    size: int | None = None
    # The current step has started a recording.
    has_grown: bool = False
    live_since: int = 0
    public_since: int = 0
    audience_since: int = 0
    review_since: int = 0

    @property
    def private(self) -> bool:
        return self.visibility == "private"


@dataclass
class Recording:
    stream: str
    frames: range
    private: bool
    draft: bool
    from_camera: bool
    running: bool = True
    # It stays a draft when review is turned off.
    held_back: bool = False
    published: bool = False
    was_published: bool = False
    trim: tuple[int, int | None] = (0, None)
    keep: bool = False
    age: int = field(default=0, compare=False)
    days_expired: int | None = None
    # Why it is beyond the size limit: "growth", which leaves it no grace period, or a "change".
    crowded_by: str | None = None
    # A change has made it expire, so it keeps its whole grace period, even if it is within the limit in between.
    spared: bool = field(default=False, compare=False)

    @property
    def expired(self) -> bool:
        return self.days_expired is not None

    @property
    def trimmed(self) -> range:
        start, end = self.trim
        return self.frames[start // FRAME_MS : None if end is None else end // FRAME_MS]


@dataclass
class Credential:
    kind: str
    stream: str
    maker: str
    ended: bool = False
    # For a token from `tokens:join`: its account's relation then, and the lowest since.
    taken_as: Relation = Relation.TOKEN
    lowest: Relation = Relation.TOKEN
    # For a clip link or a download URL.
    frames: range = NOTHING
    is_off_keyframe: bool = False
    age: int = 0


@dataclass
class Restream:
    stream: str
    set_by: str | None
    turned_on_by: str | None = None
    enabled: bool = True


def overlap(first: range, second: range) -> range:
    return range(max(first.start, second.start), min(first.stop, second.stop))


def first_accounts() -> dict[str, Account]:
    return {name: Account(admin=name in ("ada", ROOT)) for name in ("ann", "max", "eve", "sam", "ada", ROOT)}


@dataclass
class Model:
    accounts: dict[str, Account] = field(default_factory=first_accounts)
    streams: dict[str, Stream] = field(default_factory=dict)
    # Oldest first.
    recordings: dict[str, Recording] = field(default_factory=dict)
    credentials: dict[str, Credential] = field(default_factory=dict)
    restreams: dict[str, Restream] = field(default_factory=dict)
    # The number of the next frame.
    clock: int = 0
    expiry_paused: bool = False
    backup: "Model | None" = None
    was_restored: bool = False

    # Who sees what.

    def has_role(self, account: str, name: str) -> bool:
        stream = self.streams[name]
        return account == stream.owner or account in stream.managers or self.accounts[account].admin

    def manages(self, account: str, name: str) -> bool:
        return self.has_role(account, name) and not self.accounts[account].disabled

    def is_suspended(self, name: str) -> bool:
        return self.accounts[self.streams[name].owner].disabled

    def is_member(self, account: str, name: str) -> bool:
        stream = self.streams[name]
        members = {None: set(), "signed_in": set(self.accounts), "groups": SSO_GROUP, "users": LISTED}[stream.audience]
        return account in members and account not in stream.blocked

    def relation(self, account: str, name: str) -> Relation:
        if self.accounts[account].disabled:
            return Relation.PUBLIC
        if self.has_role(account, name):
            return Relation.MANAGER
        return Relation.AUDIENCE if self.is_member(account, name) else Relation.PUBLIC

    def sees_page(self, relation: Relation, name: str) -> bool:
        if relation == Relation.NOBODY or self.is_suspended(name):
            return False
        return relation > Relation.PUBLIC or not self.streams[name].private

    def live(self, relation: Relation, name: str) -> range:
        """The frames that it may get live."""
        stream = self.streams[name]
        if not self.sees_page(relation, name):
            return NOTHING
        if relation == Relation.MANAGER:
            return range(FOREVER)
        if stream.rehearsal:
            return NOTHING
        public = FOREVER if stream.private else stream.public_since
        since = {Relation.TOKEN: 0, Relation.AUDIENCE: min(stream.audience_since, public), Relation.PUBLIC: public}[relation]
        return range(max(since, stream.live_since), FOREVER)

    def has_seat(self, relation: Relation, name: str) -> bool:
        """Whether a new live viewer passes the limits. A preview needs no seat."""
        return relation == Relation.MANAGER or self.accounts[self.streams[name].owner].has_seats

    def recorded(self, relation: Relation, name: str) -> range:
        """The frames that it may get of a recording."""
        recording = self.recordings.get(name)
        if recording is None or recording.expired or not self.sees_page(relation, recording.stream):
            return NOTHING
        if relation == Relation.MANAGER:
            return recording.frames
        stream = self.streams[recording.stream]
        is_public = not recording.private and not stream.private
        if not recording.draft:
            return recording.trimmed if is_public or relation > Relation.PUBLIC else NOTHING
        if not recording.running:
            return NOTHING
        if is_public or relation == Relation.TOKEN:
            return recording.frames
        if relation == Relation.PUBLIC or recording.from_camera:
            return NOTHING
        return overlap(recording.frames, range(max(stream.audience_since, stream.review_since), FOREVER))

    def recordings_of(self, stream: str) -> dict[str, Recording]:
        return {name: recording for name, recording in self.recordings.items() if recording.stream == stream}

    # Programmes.

    def is_closed(self, name: str) -> bool:
        recording = self.recordings[name]
        return recording.draft or recording.private or self.streams[recording.stream].private

    def needs_consent(self, recording: str, name: str) -> bool:
        stream = self.streams[name]
        if not stream.private:
            return self.is_closed(recording)
        return stream.audience is not None and self.recordings[recording].draft

    def has_same_owner(self, recording: str, name: str) -> bool:
        return self.streams[self.recordings[recording].stream].owner == self.streams[name].owner

    def on_air(self, name: str) -> list[range]:
        """The frames that a stream's programme plays."""
        programme = self.streams[name].programme
        return [self.recordings[it].trimmed for it in programme.recordings if self.has_same_owner(it, name)] if programme else []

    def lapse_consent(self, recording: str) -> None:
        for stream in self.streams.values():
            if stream.programme:
                stream.programme.consented.discard(recording)

    def keep_revocations(self, replaced: "Model") -> None:
        """What a restore takes from the database that it replaces (docs/backups.md)."""
        for name, account in self.accounts.items():
            account.disabled |= replaced.accounts[name].disabled
            account.admin &= replaced.accounts[name].admin
        for name, stream in self.streams.items():
            later = replaced.streams[name]
            stream.blocked |= later.blocked
            stream.managers = {who: accepted for who, accepted in stream.managers.items() if who in (*later.managers, later.owner)}
        for name, credential in self.credentials.items():
            credential.ended |= replaced.credentials[name].ended
            credential.lowest = min(credential.lowest, replaced.credentials[name].lowest)
        for name, restream in self.restreams.items():
            restream.enabled &= replaced.restreams[name].enabled

    # What follows from any change.

    def settle(self) -> None:
        self.note_crowding()
        self.expire()
        for credential in self.credentials.values():
            self.settle_credential(credential)
        for restream in self.restreams.values():
            self.settle_restream(restream)
        for name, stream in self.streams.items():
            if self.is_suspended(name):
                self.end_broadcast(name)
            if stream.replay not in self.recordings:
                stream.replay = None
            if stream.programme:
                self.settle_programme(name, stream.programme)

    def stands_behind(self, account: str, stream: str) -> bool:
        """Whether what an account made for a stream lasts. That of a disabled owner is only suspended."""
        return self.manages(account, stream) or account == self.streams[stream].owner

    def settle_credential(self, credential: Credential) -> None:
        maker = credential.maker
        if credential.kind == "join":
            credential.lowest = min(credential.lowest, self.relation(maker, credential.stream))
            if self.accounts[maker].disabled or maker in self.streams[credential.stream].blocked:
                credential.lowest = Relation.NOBODY
        elif credential.kind in ("link", "invitation"):
            credential.ended |= not self.has_role(maker, credential.stream)
        else:
            credential.ended |= not self.stands_behind(maker, credential.stream)
        credential.ended |= credential.kind == "clip" and credential.age >= CLIP_DAYS

    def settle_restream(self, restream: Restream) -> None:
        if restream.set_by and not self.stands_behind(restream.set_by, restream.stream):
            restream.enabled = False
            restream.set_by = None
        if restream.turned_on_by and not self.stands_behind(restream.turned_on_by, restream.stream):
            restream.enabled = False
            restream.turned_on_by = None

    def settle_programme(self, name: str, programme: Programme) -> None:
        is_backed = self.stands_behind(programme.set_by, name)
        if not is_backed:
            programme.consented.clear()

        def stays(listed: str) -> bool:
            recording = self.recordings.get(listed)
            if recording is None or recording.expired:
                return False
            if is_backed and not self.stands_behind(programme.set_by, recording.stream) and self.is_closed(listed):
                return False
            return listed in programme.consented or not self.needs_consent(listed, name)

        programme.recordings = [listed for listed in programme.recordings if stays(listed)]
        programme.estranged |= {listed for listed in programme.recordings if not self.has_same_owner(listed, name)}
        self.streams[name].aired |= set(self.on_air(name))

    def end_broadcast(self, name: str) -> None:
        self.streams[name].source = None
        for recording in self.recordings_of(name).values():
            recording.running = False

    # Retention.

    def limited(self, name: str) -> dict[str, Recording]:
        return {key: it for key, it in self.recordings_of(name).items() if not it.keep and not it.published}

    def note_crowding(self) -> None:
        for name, stream in self.streams.items():
            beyond = list(self.limited(name))[: -stream.size] if stream.size else []
            for key, recording in self.recordings_of(name).items():
                recording.spared = recording.expired and (recording.spared or recording.crowded_by == "change")
                cause = "growth" if stream.has_grown and not recording.spared else "change"
                recording.crowded_by = recording.crowded_by or cause
                if key not in beyond:
                    recording.crowded_by = None
            stream.has_grown = False

    def beyond_limits(self, name: str) -> set[str]:
        days = self.streams[name].days or FOREVER
        return {key for key, it in self.limited(name).items() if it.crowded_by or it.age >= days}

    def expire(self) -> None:
        if self.expiry_paused:
            return
        for stream in self.streams:
            for name in self.beyond_limits(stream):
                self.recordings[name].days_expired = self.recordings[name].days_expired or 0
        self.recordings = {name: it for name, it in self.recordings.items() if (it.days_expired or 0) < GRACE_DAYS and it.crowded_by != "growth"}

    def retention_has_work(self) -> bool:
        """Whether a retention job, even a wrong one, has a recording to consider."""
        return any(
            recording.expired or self.streams[recording.stream].size or recording.age and self.streams[recording.stream].days
            for recording in self.recordings.values()
        )
