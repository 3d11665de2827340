"""Record a hand-over in Git, so that a cluster that is rebuilt from Git runs the output, and reverse that.

Start at `retiring`, which plans that commit. `declarations` finds the file of a live sync object, `stopping`
changes its manifest or `chart_templates` its template, and `bootstrap` writes the sync object that takes its
place. `file_edits` collects the changes. `restoring` reverses them, and `return_cost` says what that would do
to the pods.
"""
