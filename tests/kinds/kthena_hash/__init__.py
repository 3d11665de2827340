"""The hashes of Kthena #1799: they show that rendering never changes what that controller compares."""
