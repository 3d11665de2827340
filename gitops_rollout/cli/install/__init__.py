"""The work of the `install` command.

Start at `steps`, which lists the steps in their order. `folder` reads and checks the folder of
`init --deploy`, and runs its scripts and kubectl. `hand_over` previews and makes one pipeline's hand-over.
`service_config` derives the service's ConfigMap and Secret from the user's settings.
"""
