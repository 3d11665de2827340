# Copy it to the root of the repository of your specs. The workflow writes app.pem.
pipelines:
- source: {url: "https://github.com/acme/specs"}
  output: {url: "https://github.com/acme/rollouts"}
  credentials:
    source: {githubApp: {id: Iv23liAbCdEf, keyFile: app.pem}}
    output: {githubApp: {id: Iv23liAbCdEf, keyFile: app.pem}}
  forge: {type: github}
