"""The World harness, small manifests and prepared scenarios; many other test folders use them too."""
