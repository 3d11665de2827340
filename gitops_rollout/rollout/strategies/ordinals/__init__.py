"""One object with a partition, as in a StatefulSet."""
