"""Count the replicas of each revision, and judge whether they are serving. No I/O.

`from_pods` groups pods into replicas, and `published` computes the desired counts. `LiveReplicas` in `live`
compares the two; start there. `messages` explains a shortfall. `pod_health` summarizes the candidate's
restarts, `startup_time` estimates how long pods take to start, and `stable_history` checks that the
controller can re-create stable pods.

- Failures: `pod_causes` reads why a pod fails or cannot start. `disruptions` tells a lost pod from a crash.
- Room: `capacity_waits` finds the pods that get none, with the reasons from `queues` and `quotas`.
- Labels: `numbering` reads the replicas' ordinals, and `pool_endpoints` checks that a pool selects a Ready
  pod.
"""
