"""Follow the tutorial and the guides command by command."""
