# What needs somebody. A Prometheus without the operator reads what stands below `spec` as a rules file.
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
        summary: gitops-rollout says nothing
        description: Nothing rolls out, and nothing goes back by itself. Until it runs again, edit the output branch towards stable.
    - alert: RolloutPassesStopped
      expr: time() - rollout_last_pass_timestamp_seconds > 900
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: No pass of {{ $labels.pipeline }} has ended well for {{ $value | humanizeDuration }}
        description: Merged gates move nothing, and no way back is published. The log names the error.
    # Both leave out `reason`, so that an error that changes does not restart `for`.
    - alert: RolloutApplyFailing
      expr: max by (pipeline, namespace, workload) (rollout_failure{component="apply"}) == 1
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.pipeline }}: the cluster does not take what is published"
        description: A step or a rollback may not be running. `gitops-rollout status` and the dashboard name the cause.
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
        description: The former ones are in force, and a restart would fail. The log says what is wrong.
    - alert: RolloutRollbackNotFinished
      expr: rollout_state{state="RollingBack"} == 1
      for: 30m
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} is not back on stable after 30 minutes"
        description: Is the output branch applied? `gitops-rollout status` says what the way back waits for.
    - alert: RolloutBlocked
      expr: max by (pipeline, namespace, kind, workload, reason) (rollout_blocked) == 1
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }}: {{ $labels.reason }}"
        description: Its spec is refused, or its record cannot be used. What runs stays. docs/reference/codes.md says what to do.
    - alert: RolloutStuck
      expr: rollout_state{state="ProgressDeadlineExceeded"} == 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} is stuck in the middle of a rollout"
        description: "`gitops-rollout status` says what it has waited for longer than its progress deadline."
    - alert: RolloutFailed
      expr: rollout_state{state="Failed"} == 1
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }} was taken back: its candidate failed"
        description: Stable serves. `gitops-rollout status` has the numbers; mend the revision, or `gitops-rollout gate retry`.
    - alert: RolloutCheckBad
      expr: rollout_check_passed == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }}: check {{ $labels.check }} of its candidate is bad"
        description: The next step waits. `gitops-rollout abort` goes back to stable.
    - alert: RolloutWaitsForSomebody
      expr: rollout_gate_age_seconds > 86400
      labels: {severity: info}
      annotations:
        summary: "{{ $labels.namespace }}/{{ $labels.workload }}: gate {{ $labels.step }} stands open since {{ $value | humanizeDuration }}"
        description: Two revisions serve as long as nobody merges or declines it.
