# kubectl -n argocd patch configmap argocd-cm --patch-file deploy/argocd/argocd-cm.yaml
#
# Health checks for people and alerts; no rollout step waits for them. They use none of Lua's libraries,
# because Argo CD disables those for custom checks.
data:
  application.resourceTrackingMethod: annotation

  # Argo CD has no health check for a ModelServing. Groups below the partition are meant to stay on the earlier
  # revision, so it is healthy once all other groups are updated.
  resource.customizations.health.workload.serving.volcano.sh_ModelServing: |
    local status = obj.status
    if status == nil or (status.observedGeneration or 0) < obj.metadata.generation then
      return {status = "Progressing", message = "Kthena has not seen this generation"}
    end

    local strategy = obj.spec.rolloutStrategy or {}
    local replicas = obj.spec.replicas or 1
    local partition = (strategy.rollingUpdateConfiguration or {}).partition or 0
    for percent = 0, 100 do
      if partition == percent .. "%" then
        local whole = replicas * percent + 99
        partition = (whole - whole % 100) / 100
      end
    end

    local moving = replicas - partition
    local moved = status.updatedReplicas or 0
    -- Roles that roll on their own have partitions of their own: there only the condition counts.
    if strategy.type ~= "RoleRollingUpdate" and moved < moving then
      return {status = "Progressing", message = moved .. " of " .. moving .. " groups updated"}
    end

    for _, condition in ipairs(status.conditions or {}) do
      if condition.type == "Available" and condition.status == "True" then
        return {status = "Healthy", message = condition.message or ""}
      end
    end
    return {status = "Progressing", message = "groups are not available yet"}

  # Argo CD has no health check for a graph. Ready refers to the generation that the operator has observed. During
  # an update it can still describe the old pods, so the update must have ended too.
  resource.customizations.health.nvidia.com_DynamoGraphDeployment: |
    local status = obj.status
    if status == nil or (status.observedGeneration or 0) ~= obj.metadata.generation then
      return {status = "Progressing", message = "the operator has not seen this generation"}
    end

    local ready, said = false, ""
    for _, condition in ipairs(status.conditions or {}) do
      if condition.type == "Ready" then
        ready, said = condition.status == "True", condition.message or ""
      end
    end
    local update = (status.rollingUpdate or {}).phase or ""
    if status.state == "failed" or update == "Failed" then
      return {status = "Degraded", message = said}
    end
    if update == "Pending" or update == "InProgress" then
      return {status = "Progressing", message = "its workers are updated"}
    end
    if ready and status.state == "successful" then
      return {status = "Healthy", message = said}
    end
    return {status = "Progressing", message = said}

  # This replaces Argo CD's own check, which passes when any one parent accepts the route, and ignores
  # PartiallyInvalid. A route is Accepted as soon as one of its rules is.
  resource.customizations.health.gateway.networking.k8s.io_HTTPRoute: |
    local parents = (obj.status or {}).parents or {}
    local function current(condition)
      return condition.observedGeneration == obj.metadata.generation
    end

    local refusals = {Accepted = "False", ResolvedRefs = "False", PartiallyInvalid = "True"}
    for _, parent in ipairs(parents) do
      for _, condition in ipairs(parent.conditions or {}) do
        if current(condition) and condition.status == refusals[condition.type] then
          local said = condition.type .. " is " .. condition.status .. ": " .. (condition.message or "")
          return {status = "Degraded", message = parent.parentRef.name .. ": " .. said}
        end
      end
    end

    local function same(one, other)
      return (one.group or "gateway.networking.k8s.io") == (other.group or "gateway.networking.k8s.io")
        and (one.kind or "Gateway") == (other.kind or "Gateway")
        and (one.namespace or obj.metadata.namespace) == (other.namespace or obj.metadata.namespace)
        and one.name == other.name
        and one.sectionName == other.sectionName
        and one.port == other.port
    end

    local function accepts(parent)
      local said = {}
      for _, condition in ipairs(parent.conditions or {}) do
        -- A PartiallyInvalid of an earlier generation refuses nothing, and it does not accept either.
        if current(condition) or condition.type == "PartiallyInvalid" then
          said[condition.type] = condition.status
        end
      end
      return said.Accepted == "True" and said.ResolvedRefs == "True" and said.PartiallyInvalid ~= "True"
    end

    local named = obj.spec.parentRefs or {}
    for _, reference in ipairs(named) do
      local accepted = false
      for _, parent in ipairs(parents) do
        accepted = accepted or (same(reference, parent.parentRef) and accepts(parent))
      end
      if not accepted then
        return {status = "Progressing", message = reference.name .. " has not accepted this generation"}
      end
    end
    if #named == 0 then
      return {status = "Progressing", message = "it names no parent"}
    end
    return {status = "Healthy", message = "accepted by every parent"}

  # A gateway writes no status to a pool until a route names it, so a pool without a status is healthy.
  resource.customizations.health.inference.networking.k8s.io_InferencePool: |
    local parents = (obj.status or {}).parents or {}
    if #parents == 0 then
      return {status = "Healthy", message = "no route names it yet"}
    end

    local waiting = nil
    for _, parent in ipairs(parents) do
      local said = {}
      for _, condition in ipairs(parent.conditions or {}) do
        if condition.observedGeneration == obj.metadata.generation then
          said[condition.type] = condition.status
          local needed = condition.type == "Accepted" or condition.type == "ResolvedRefs"
          if needed and condition.status == "False" then
            local why = condition.type .. " is False: " .. (condition.message or "")
            return {status = "Degraded", message = parent.parentRef.name .. ": " .. why}
          end
        end
      end
      if said.Accepted ~= "True" or said.ResolvedRefs ~= "True" then
        waiting = parent.parentRef.name
      end
    end
    if waiting ~= nil then
      return {status = "Progressing", message = waiting .. " has not accepted this generation"}
    end
    return {status = "Healthy", message = "accepted by every parent"}
