"""Splits audio into phrases at pauses. Whisper invents text for silence, and garbles words that are cut in two."""

from collections.abc import Callable, Iterable, Iterator

# Audio is 16-bit mono. The voice detector takes chunks of 32 ms.
SAMPLE_RATE = 16_000
CHUNK_BYTES = 1024

SPEECH_THRESHOLD = 0.5
# The following are in chunks.
LEAD_IN = 8
SPEECH_MIN = 6
PAUSE = 12
# A long phrase ends at a short pause.
LONG_PHRASE = 110
SHORT_PAUSE = 3
PHRASE_MAX = 220


def split(chunks: Iterable[bytes], speech_probability: Callable[[bytes], float]) -> Iterator[bytes]:
    """Yields each phrase as soon as it has ended."""
    audio: list[bytes] = []
    scores: list[float] = []
    for chunk in chunks:
        audio.append(chunk)
        scores.append(speech_probability(chunk))
        end = boundary(scores)
        if has_speech(scores[:end]):
            yield b"".join(audio[:end])
        del audio[:end], scores[:end]
    if has_speech(scores):
        yield b"".join(audio)


def has_speech(scores: list[float]) -> bool:
    return sum(score >= SPEECH_THRESHOLD for score in scores) >= SPEECH_MIN


def boundary(scores: list[float]) -> int:
    """Returns how many leading chunks are complete: a phrase, or silence."""
    length = len(scores)
    if max(scores) < SPEECH_THRESHOLD:
        return max(0, length - LEAD_IN)
    pause = SHORT_PAUSE if length >= LONG_PHRASE else PAUSE
    if max(scores[-pause:]) < SPEECH_THRESHOLD:
        return length
    if length >= PHRASE_MAX:
        return min(range(LONG_PHRASE, length), key=scores.__getitem__)
    return 0
