"""Notifications about rollouts and failures, sent to Slack, Teams or a CloudEvents endpoint.

Start at `Notifier` in `notifier`, which sends what is due and keeps a `DeliveryRecord` for each receiver, in
a file if there is only one replica. `messages` decides what is due and formats it, without I/O.
`HttpReceiver` in `http_receiver` signs and posts a message. `stop_outbox` holds each abort and rollback until
it is delivered, and records that in the output repository.
"""
