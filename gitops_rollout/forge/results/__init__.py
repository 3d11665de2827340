"""The comment with a rollout's progress and result, on its last gate and on its source pull request.

Start with `publisher`. `wording` is pure, and `source_commit` finds the commit that caused a rollout.
"""
