# promtool test rules: which alerts fire after an hour, and no others. The rules are those of deploy/monitoring.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: a healthy service rings nobody
  interval: 1m
  input_series:
  - {series: 'rollout_build_info{version="1"}', values: 1x60}
  - {series: 'rollout_last_pass_timestamp_seconds{pipeline="p"}', values: 0+60x60}
  - {series: 'rollout_state{workload="chat",state="WaitingForGate"}', values: 1x60}
  - {series: 'rollout_check_passed{workload="chat",check="ttft"}', values: 1x60}
  - {series: 'rollout_gate_age_seconds{workload="chat",step="half"}', values: 0+60x60}
  promql_expr_test:
  - {expr: ALERTS, eval_time: 60m, exp_samples: []}

- name: a service that is gone is missed
  interval: 1m
  input_series:
  - {series: 'rollout_build_info{version="1"}', values: 1x30 _x30}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 60m
    exp_samples:
    - {labels: 'ALERTS{alertname="RolloutServiceSilent",alertstate="firing",severity="critical"}', value: 1}

- name: passes that only fail are told
  interval: 1m
  input_series:
  - {series: 'rollout_build_info{version="1"}', values: 1x60}
  - {series: 'rollout_last_pass_timestamp_seconds{pipeline="p"}', values: 0x60}
  alert_rule_test:
  - alertname: RolloutPassesStopped
    eval_time: 60m
    exp_alerts:
    - exp_labels: {pipeline: p, severity: critical}
      exp_annotations:
        summary: No pass of p has succeeded for 1h 0m 0s
        description: Merged gates have no effect, and no abort can be recorded. The log names the error.

- name: settings that are refused are told before a restart fails
  interval: 1m
  input_series:
  - {series: 'rollout_build_info{version="1"}', values: 1x60}
  - {series: 'rollout_settings_accepted', values: 1x30 0x30}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 60m
    exp_samples:
    - {labels: 'ALERTS{alertname="RolloutSettingsRefused",alertstate="firing",severity="warning"}', value: 1}

- name: failures alert while they last, also when their reason changes
  interval: 1m
  input_series:
  - {series: 'rollout_build_info{version="1"}', values: 1x60}
  - {series: 'rollout_failure{pipeline="a",component="apply",reason="FIELD_OWNED",workload="chat"}', values: 1x60}
  - {series: 'rollout_failure{pipeline="b",component="forge",reason="FORGE_UNAVAILABLE"}', values: 1x55 stale}
  - {series: 'rollout_failure{pipeline="b",component="forge",reason="FORGE_REFUSED"}', values: _x55 1x5}
  - {series: 'rollout_failure{pipeline="c",component="metrics",reason="METRICS_UNAVAILABLE"}', values: 1x60}
  - {series: 'rollout_failure{pipeline="never-passed",component="pass",reason="RemoteUnavailable"}', values: 1x60}
  - {series: 'rollout_failure{pipeline="ended",component="forge",reason="FORGE_REFUSED"}', values: 1x55 stale}
  - {series: 'rollout_failure{pipeline="brief",component="forge",reason="FORGE_REFUSED"}', values: _x57 1x3}
  promql_expr_test:
  - expr: count by (alertname, pipeline) (ALERTS{alertstate="firing"})
    eval_time: 60m
    exp_samples:
    - {labels: '{alertname="RolloutApplyFailing",pipeline="a"}', value: 1}
    - {labels: '{alertname="RolloutDependencyFailing",pipeline="b"}', value: 1}
    - {labels: '{alertname="RolloutDependencyFailing",pipeline="c"}', value: 1}
    - {labels: '{alertname="RolloutDependencyFailing",pipeline="never-passed"}', value: 1}

- name: each workload that needs somebody is named
  interval: 1m
  input_series:
  - {series: 'rollout_build_info{version="1"}', values: 1x60}
  - {series: 'rollout_rollback_stuck{workload="a",cause="abort"}', values: 1x60}
  - {series: 'rollout_state{workload="slow",state="RollingBack"}', values: 1x60}
  - {series: 'rollout_rollback_stuck{workload="replaced",cause="replacement"}', values: 1x60}
  - {series: 'rollout_token_expiry_timestamp_seconds{workload="soon"}', values: 500000x60}
  - {series: 'rollout_token_expiry_timestamp_seconds{workload="later"}', values: 700000x60}
  - {series: 'rollout_outage{workload="down"}', values: 1x60}
  - {series: 'rollout_blocked{workload="b",reason="RECORD_TAMPERED"}', values: 1x60}
  - {series: 'rollout_state{workload="c",state="ProgressDeadlineExceeded"}', values: 1x60}
  - {series: 'rollout_state{workload="d",state="Failed"}', values: 1x60}
  - {series: 'rollout_check_passed{workload="e",check="ttft"}', values: 0x60}
  - {series: 'rollout_gate_age_seconds{workload="f",step="half"}', values: 90000+60x60}
  - {series: 'rollout_room_wait_seconds{workload="g",stage="pending"}', values: 0+60x55 stale}
  - {series: 'rollout_room_wait_seconds{workload="g",stage="postponed"}', values: _x56 3360+60x4}
  - {series: 'rollout_room_wait_seconds{workload="in-turn",stage="queued"}', values: 0+60x60}
  - {series: 'rollout_room_wait_seconds{workload="brief",stage="pending"}', values: _x40 0+60x20}
  promql_expr_test:
  - expr: count by (alertname, workload) (ALERTS{alertstate="firing"})
    eval_time: 60m
    exp_samples:
    - {labels: '{alertname="RolloutRollbackNotFinished",workload="a"}', value: 1}
    - {labels: '{alertname="RolloutStuck",workload="replaced"}', value: 1}
    - {labels: '{alertname="RolloutTokenExpires",workload="soon"}', value: 1}
    - {labels: '{alertname="RolloutNothingServes",workload="down"}', value: 1}
    - {labels: '{alertname="RolloutBlocked",workload="b"}', value: 1}
    - {labels: '{alertname="RolloutStuck",workload="c"}', value: 1}
    - {labels: '{alertname="RolloutFailed",workload="d"}', value: 1}
    - {labels: '{alertname="RolloutCheckBad",workload="e"}', value: 1}
    - {labels: '{alertname="RolloutWaitsForSomebody",workload="f"}', value: 1}
    - {labels: '{alertname="RolloutWaitsForRoom",workload="g"}', value: 1}
