pipelines:
- source: {url: "https://git.example.com/serving/specs.git"}
  output: {url: "https://git.example.com/serving/rollouts.git"}
  cluster: {inCluster: true}
  metrics: {url: "http://prometheus.monitoring:9090"}
