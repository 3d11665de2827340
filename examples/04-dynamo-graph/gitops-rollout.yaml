pipelines:
- source: {url: "https://git.example.com/serving/specs.git"}
  output: {url: "https://git.example.com/serving/rollouts.git"}
