"""Code that the CLI tests share."""
