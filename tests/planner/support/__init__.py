"""Test drivers for the planner: stages, manifest builders, and fake controllers and routers."""
