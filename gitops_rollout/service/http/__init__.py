"""The service's HTTP listeners, with authentication, probes and webhooks.

Start at `Endpoints` in `endpoints`, which decides the routes of each listener; `server` runs uvicorn in a
thread. `authentication` guards the dashboard and the metrics with a token, and `probes` answers /livez and
/readyz. `webhooks` starts a pass early, after it has verified the sender.
"""
