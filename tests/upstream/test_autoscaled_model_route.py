"""An autoscaled canary through the real Kthena router, with the real HPA controller."""

from tests.cluster.autoscaling.scenario import HPA
from tests.servers.api_server import wait_until
from tests.servers.autoscaling import HpaPlayer, running_hpa_controller
from tests.upstream.clients import IMAGE, constant_requests
from tests.upstream.model_routes import advance_to, sample
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, with_spec

STEPS = [{"replicas": "50%", "traffic": {"weight": 50}}, "100%"]


def test_late_abort_and_retry_fail_no_request(environment, tmp_path):
    stage, hpa = environment.stage, HpaPlayer(environment.stage.server, environment.stage.namespace)
    stage.pace, stage.players, environment.engines.latency_seconds = 300, [hpa, *stage.players], 0.2
    files = with_spec(EXAMPLE, "chat.yaml", replicas=None)
    files = with_spec(files, "rollout.yaml", replicasFrom="Cluster", steps=STEPS)

    def autoscaler():
        return stage.live("HorizontalPodAutoscaler", "chat")["spec"]

    with running_hpa_controller(stage.server, tmp_path):
        environment.commit({**files, "autoscaler.yaml": HPA})
        stage.until("Stable")
        hpa.scale(autoscaler()["scaleTargetRef"], 4)
        wait_until(lambda: stage.images() == {IMAGE + OLD: 4} and sample(environment, 1) == {OLD: 1})
        environment.settle()
        environment.kubelet.ready_history.clear()

        with constant_requests(environment.kthena) as answers:
            stage.change(OLD, NEW)
            advance_to(environment, [[50, 50]])
            assert stage.images() == {IMAGE + OLD: 4, IMAGE + NEW: 2}
            for _ in range(20):
                stage.turn()
                if autoscaler()["scaleTargetRef"]["name"] != "chat":
                    break
                if stage.gates():
                    stage.merge()
            assert (autoscaler()["minReplicas"], stage.images()[IMAGE + NEW]) == (4, 4)

            stage.run_command("abort")
            stage.change(NEW, OLD)
            stage.until("Stable")
            assert (stage.images(), autoscaler()["scaleTargetRef"]["name"]) == ({IMAGE + OLD: 4}, "chat")

            environment.retry(OLD, NEW)
            assert (stage.images(), autoscaler()["minReplicas"]) == ({IMAGE + NEW: 4}, 2)
    assert ({answer for _, _, answer in answers}, environment.fewest_ready()) == ({OLD, NEW}, 4), answers
