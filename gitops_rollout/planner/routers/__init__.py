"""Plan the policy that tells Dynamo routers which workers each revision may use.

`router_policy` decides which change is due. `delivery` checks that a policy is safe to send and evaluates the
routers' responses. The HTTP calls are made elsewhere.
"""
