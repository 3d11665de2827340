"""The groups of faults that the property tests draw from."""

FAULT_GROUPS = {
    "consumers": "lag,skip,reorder,partial,retry-old",
    "stalls": "stall,lag,skip,orders,changes",
    "services": "crash,two-services,refuse-push,clock-jumps,obstacles",
    "people": "late-people,orders,changes,scaling",
    "hands": "careless,stale-merges,reverts,edits,force-push",
    "cluster": "pod-deaths,scaler,scaling,pruned-field,controller-upgrade",
    "routers": "router-restarts,paused-puts,two-services,orders",
    "facts": "unknown-facts,stale-facts,bad-answers,failing-requests,flapping,pod-deaths,changes",
    "pods": "crash-loop,readiness-blip,broken-stable",
    "mistakes": "stray-files,suspends,typos,restored-backup,lost-branch,slow-load,low-traffic,no-verdicts",
    "holds": "closing-windows,freezes,timed-suspends",
    "nodes": "node-drains,queued-pods,node-autoscaler,unmatched-selector",
    "git": "git-outage,bad-answers,failing-requests,lag,crash,pod-deaths,slow-load",
}
