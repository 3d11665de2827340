"""Example 05 on a real API server, with a second route that it shares with another backend."""

from tests import gitrepo


def test_every_route_is_awaited_and_recovered(canary):
    public = gitrepo.read(canary.team.source, "main", "specs/route.yaml").replace(
        "chat.example", "public.example"
    )
    public = public.replace("name: chat", "name: public", 1) + "  - backendRefs: [{name: web, port: 80}]\n"
    service = (
        f"apiVersion: v1\nkind: Service\nmetadata: {{name: chat, namespace: {canary.namespace}}}\n"
        "spec: {selector: {modelserving.volcano.sh/name: chat}, ports: [{port: 8000}]}\n"
    )
    canary.team.commit({"public.yaml": public, "service.yaml": service})
    canary.change("route: chat", "route: [chat, public]", "rollout.yaml")
    gateway = canary.players[-1]
    for refused in ("chat-rollout-public", "chat-rollout"):
        gateway.unresolved = {refused}
        for _ in range(4):
            canary.turn()
        assert canary.routes() == ["chat", "chat-rollout", "chat-rollout-public", "public"]
    gateway.unresolved = set()
    canary.until("Stable", merges=0)

    # The inserted rule gets a name that its position does not give.
    added = "  - {matches: [{path: {value: /v2}}], backendRefs: [{name: chat, port: 8000}]}\n"
    canary.change("  rules:\n", f"  rules:\n{added}", "public.yaml")
    canary.until("Stable", merges=1)
    before = {name: canary.live("HTTPRoute", name)["spec"] for name in canary.routes()}
    assert [len(spec["rules"]) for spec in before.values()] == [1, 2, 1]
    canary.lose_output()
    canary.once()
    canary.sync_all()
    assert {name: canary.live("HTTPRoute", name)["spec"] for name in canary.routes()} == before
    canary.until("Stable", merges=0)
