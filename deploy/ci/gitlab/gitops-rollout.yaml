# Copy it to the root of the project of your specs. ROLLOUT_TOKEN is a protected, masked CI/CD variable.
pipelines:
- source: {url: "https://gitlab.com/acme/serving/specs"}
  output: {url: "https://gitlab.com/acme/serving/rollouts"}
  credentials:
    source: {passwordEnv: ROLLOUT_TOKEN}
    output: {passwordEnv: ROLLOUT_TOKEN}
  forge: {type: gitlab}
