"""Everything that talks to a Kubernetes cluster. A pipeline without `cluster:` in its settings uses none of
it.

- `client`: the API clients. All requests to an API server are sent from here.
- `observe`: reads live objects and evaluates the conditions (facts) that a rollout waits for.
- `apply`: applies the output branch and prunes removed objects, in place of Argo CD or Flux.
- `sync_tools`: reads the objects of Flux and Argo CD, and takes objects over from them.

`argocd_tracking` reads the annotation that assigns an object to an Argo CD Application.
"""
