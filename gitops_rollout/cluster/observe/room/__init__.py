"""Predict where a scheduler would place pods, from the objects of a cluster. No I/O."""
