"""Cache the model of `one_gpu.py`, while there is still a network."""

from tests.node.install import CACHE, MODEL
from tests.servers import real_weights

if __name__ == "__main__" and not MODEL.exists():
    full = real_weights.write_model(real_weights.CHAT, CACHE / "full.gguf")
    real_weights.quantise(full, CACHE / "partial.gguf", "Q8_0").rename(MODEL)
    full.unlink()
