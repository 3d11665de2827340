"""A Python reimplementation of Kthena's revision hashes, used as a reference in tests."""
