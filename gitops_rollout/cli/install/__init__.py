"""The dialogue of the `install` command. `setup.install` does its work.

Start at `steps`, which lists the steps in their order. `hand_over` previews and makes one pipeline's
hand-over, and `logins` saves those of the sync tools.
"""
