"""The options and the output of the `init` command. The `onboarding` package does its work."""
