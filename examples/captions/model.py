"""Converts a Whisper model from Hugging Face's format to that of whisper.cpp."""

import json
import struct
from pathlib import Path
from typing import IO

import numpy as np
from huggingface_hub import snapshot_download
from safetensors import safe_open

FILES = ["config.json", "vocab.json", "model.safetensors"]
GGML_MAGIC = 0x67676D6C
FLOAT16 = 1
FFT_BINS = 201
HEADER = (
    "vocab_size max_source_positions d_model encoder_attention_heads encoder_layers "
    "max_target_positions d_model decoder_attention_heads decoder_layers num_mel_bins"
).split()
# Replacements in tensor names, in this order.
RENAMES = {
    "layers": "blocks",
    "self_attn": "attn",
    "encoder_attn": "cross_attn",
    "final_layer_norm": "mlp_ln",
    "encoder.layer_norm": "encoder.ln_post",
    "layer_norm": "ln",
    "q_proj": "query",
    "k_proj": "key",
    "v_proj": "value",
    "out_proj": "out",
    "fc1": "mlp.0",
    "fc2": "mlp.2",
    "embed_positions.weight": "positional_embedding",
    "embed_tokens": "token_embedding",
}


def locate(name: str) -> Path:
    """Returns the model's folder. A name that is not a folder is downloaded once."""
    folder = Path(name if Path(name).is_dir() else snapshot_download(name, allow_patterns=FILES))
    if missing := [file for file in FILES if not (folder / file).is_file()]:
        raise ValueError(f"it has no {', '.join(missing)}")
    return folder


def convert(folder: Path, output: IO[bytes]) -> None:
    config = json.loads((folder / "config.json").read_bytes())
    if config.get("model_type") != "whisper":
        raise ValueError("it is not a Whisper model")
    output.write(integers(GGML_MAGIC, *(config[key] for key in HEADER), FLOAT16))
    output.write(mel_filters(config["num_mel_bins"]))
    output.write(vocabulary(json.loads((folder / "vocab.json").read_bytes())))
    with safe_open(folder / "model.safetensors", "numpy") as tensors:
        for key in tensors.keys():
            # The only other tensor is the output layer, a copy of the token embedding.
            if not key.startswith("model."):
                continue
            name = key.removeprefix("model.")
            tensor = tensors.get_tensor(key)
            for old, new in RENAMES.items():
                name = name.replace(old, new)
            is_half = tensor.ndim > 1 and name.endswith("weight")
            shape = (1, len(tensor)) if "conv" in name and tensor.ndim == 1 else tensor.shape[::-1]
            output.write(integers(len(shape), len(name), is_half, *shape) + name.encode())
            output.write(tensor.astype("<f2" if is_half else "<f4").tobytes())
    output.flush()


def integers(*values: int) -> bytes:
    return struct.pack(f"<{len(values)}i", *values)


def mel_filters(count: int) -> bytes:
    """Triangular filters of equal area up to 8 kHz, on Slaney's scale: linear below 1 kHz (15 mel), then logarithmic."""
    step = np.log(6.4) / 27
    mels = np.linspace(0, 15 + np.log(8) / step, count + 2)
    corners = 1000 * np.where(mels < 15, mels / 15, np.exp(step * (mels - 15)))
    bins = np.linspace(0, 8000, FFT_BINS)
    filters = [np.interp(bins, corners[i : i + 3], [0, 2 / (corners[i + 2] - corners[i]), 0]) for i in range(count)]
    return integers(count, FFT_BINS) + np.array(filters, "<f4").tobytes()


def vocabulary(ids: dict[str, int]) -> bytes:
    """In vocab.json, a printable byte is its Latin-1 character, and the others are numbered from U+0100."""
    unprintable = [*range(0x21), *range(0x7F, 0xA1), 0xAD]
    table = dict(enumerate(unprintable, 0x100))
    tokens = [token.translate(table).encode("latin-1") for token in sorted(ids, key=ids.__getitem__)]
    return integers(len(tokens)) + b"".join(integers(len(token)) + token for token in tokens)
