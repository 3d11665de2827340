# The alerts of docs/operate/alerts.md. Without the Prometheus operator, use the content of `spec` as a rules file.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: gitops-rollout
spec:
  groups:
  - name: gitops-rollout
    rules:
    - alert: RolloutServiceSilent
      expr: absent(rollout_build_info)
      for: 10m
      labels: {severity: critical}
      annotations:
        summary: gitops-rollout is down or not scraped
        description: While it is down, no rollout advances and none is aborted automatically. `gitops-rollout abort` works without the service.
    - alert: RolloutPassesStopped
      expr: time() - rollout_last_pass_timestamp_seconds > 900
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: No pass of {{ $labels.pipeline }} has succeeded for {{ $value | humanizeDuration }}
        description: Merged gates have no effect, and no abort can be recorded. The log names the error.
    - alert: RolloutRollbackDue
      expr: max by (pipeline, namespace, kind, workload, why) (rollout_rollback_due) == 1
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} in {{ $labels.pipeline }} must be rolled back, but Git is unavailable"
        description: >-
          {{ with printf "rollout_rollback_due{pipeline=%q,namespace=%q,workload=%q}" $labels.pipeline $labels.namespace $labels.workload | query }}{{ . | first | label "cause" }}. {{ end }}This
          moves the traffic without Git, or prints the commands for that:
          `kubectl exec deploy/gitops-rollout -n gitops-rollout -- gitops-rollout {{ if eq $labels.why "rollback" }}rollback{{ else }}abort{{ end }} {{ $labels.kind }}/{{ $labels.workload }} -n {{ $labels.namespace }} --pipeline {{ $labels.pipeline }}`
    # Both leave out `reason`, so that an error that changes does not restart `for`.
    - alert: RolloutApplyFailing
      expr: max by (pipeline, namespace, workload) (rollout_failure{component="apply"}) == 1
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.pipeline }}: a published change cannot be applied to the cluster"
        description: A step or an abort may not have taken effect. `gitops-rollout status` and the dashboard name the cause.
    - alert: RolloutDependencyFailing
      expr: max by (pipeline, component) (rollout_failure{component!="apply"}) == 1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pipeline }}: {{ $labels.component }} keeps failing"
        description: Gates, comments or checks may go unattended. `gitops-rollout status` and the dashboard name the cause.
    - alert: RolloutSettingsRefused
      expr: rollout_settings_accepted == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: The settings of gitops-rollout are refused
        description: The previous settings stay in effect, but a restart would fail. The log names the error.
    - alert: RolloutTokenExpires
      expr: rollout_token_expiry_timestamp_seconds - time() < 7 * 86400
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pipeline }}: the token of the {{ $labels.credential }} expires within a week"
        description: Replace it. Without it, no rollout advances, and a rollback may not be pushed.
    - alert: RolloutNothingServes
      expr: rollout_outage == 1
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} is down: no ready pod gets its traffic"
        description: This is not the model load of an accepted downtime. `gitops-rollout status` shows the cause and the way out.
    - alert: RolloutRollbackNotFinished
      expr: rollout_rollback_stuck{cause="abort"} == 1
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} is stuck on its way back to stable"
        description: Check that the output branch is synced. `gitops-rollout status` shows why the abort or rollback is waiting.
    - alert: RolloutBlocked
      expr: max by (pipeline, namespace, kind, workload, reason) (rollout_blocked) == 1
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }}: {{ $labels.reason }}"
        description: Its spec or policy is refused, its record is unusable, a gateway policy does not cover its route, a new pod cannot start, or its rollout needs an unplanned merge or is refused one. Its pods keep running. Run `gitops-rollout explain {{ $labels.reason }}`.
    - alert: RolloutStuck
      expr: rollout_state{state="ProgressDeadlineExceeded"} == 1 or rollout_rollback_stuck{cause!="abort"} == 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} is stuck in the middle of a rollout"
        description: It has exceeded its progress deadline. `gitops-rollout status` shows the cause.
    # A queued rollout is left out: if the queue does not move, the one at its head fires.
    - alert: RolloutWaitsForRoom
      expr: max by (pipeline, namespace, kind, workload, role) (rollout_room_wait_seconds{stage!="queued"}) > 900
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }}: {{ $labels.role }} has lacked room for {{ $value | humanizeDuration }}"
        description: The scheduler, a queue or a quota does not admit its pods. The revision has not failed. `gitops-rollout status` shows the missing GPUs and the remedy.
    - alert: RolloutFailed
      expr: rollout_state{state="Failed"} == 1
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} was aborted because its candidate failed"
        description: Stable is serving. `gitops-rollout status` shows the cause. Fix the revision, or run `gitops-rollout gate retry`.
    - alert: RolloutCheckBad
      expr: rollout_check_passed == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }}: the candidate fails the check {{ $labels.check }}"
        description: The next step is on hold. `gitops-rollout abort` restores stable.
    - alert: RolloutWaitsForSomebody
      expr: rollout_gate_age_seconds > 86400
      labels: {severity: info}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }}: gate {{ $labels.step }} has been open for {{ $value | humanizeDuration }}"
        description: The rollout waits until the gate is merged or declined. `gitops-rollout gate list` shows it.
