"""Dynamo with its planner, a gateway, Prometheus, Gitea and Argo CD, all real and all at once."""
