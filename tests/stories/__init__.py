"""Random stories of operators on several pipelines, run on the real reconciler and judged by a model."""
