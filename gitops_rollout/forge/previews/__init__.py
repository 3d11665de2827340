"""Previews on source pull requests: a comment and a commit status that show what merging would do.

Start with `publisher.PreviewPublisher`, which reads Git, calls the forge and builds a MergePreview. `comment`
words it, and `simulation` simulates and draws the rollout; these two do no I/O.
"""
