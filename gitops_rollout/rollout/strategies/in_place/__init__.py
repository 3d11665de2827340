"""One graph with a partition for each component."""
