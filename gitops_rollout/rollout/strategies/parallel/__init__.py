"""Blue/green: one object for each revision (Parallel, NewGraph)."""
