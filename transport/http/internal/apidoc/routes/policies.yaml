title: Policies and parameters
description: >-
  A policy sets arguments for many queues at once, and an operator policy puts limits on them. See
  docs/jobs/queue-settings.md.
parameters:
  "{policy}": The name of the policy.
  "{component}": The component that the parameter configures.
  "{name}": The name of the parameter.
operations:
  - summary: List policies
    routes:
      - GET policies listPolicies
      - GET policies/{vhost} listPoliciesInVHost
      - GET operator-policies listOperatorPolicies
      - GET operator-policies/{vhost} listOperatorPoliciesInVHost
    responses: {200: "[]Policy"}
    description: Lists the policies or the operator policies.

  - summary: Get a policy
    routes:
      - GET policies/{vhost}/{policy} getPolicy
      - GET operator-policies/{vhost}/{policy} getOperatorPolicy
    responses: {200: Policy}
    description: Returns one policy or operator policy.

  - summary: Preview a policy
    routes:
      - GET policies/{vhost}/{policy}/preview previewPolicy
      - GET operator-policies/{vhost}/{policy}/preview previewOperatorPolicy
    responses: {200: PolicyPreview}
    parameters:
      pattern: The policy's pattern.
      apply-to: The kind of objects to which it would apply.
      priority: Its priority.
      key-from: Its setting `key-from`, if it has one.
      key-ordered: Its setting `key-ordered`, if it has one.
    description: Reports what setting that policy would do, and changes nothing.

  - summary: Set a policy
    routes:
      - PUT policies/{vhost}/{policy} putPolicy
      - PUT operator-policies/{vhost}/{policy} putOperatorPolicy
    body: PolicyUpdate
    responses: {201: "", 204: "", 200: SettingsPreview}
    description: >-
      Creates or replaces a policy or an operator policy. A dry run says which messages and job
      records the change would remove.

  - summary: Delete a policy
    routes:
      - DELETE policies/{vhost}/{policy} deletePolicy
      - DELETE operator-policies/{vhost}/{policy} deleteOperatorPolicy
    responses: {204: "", 200: SettingsPreview}
    description: >-
      Removes a policy or an operator policy. A dry run says which messages and job records the
      change would remove.

  - summary: List parameters
    routes:
      - GET parameters listParameters
      - GET parameters/{component} listComponentParameters
      - GET parameters/{component}/{vhost} listComponentParametersInVHost
    responses: {200: "[]Parameter"}
    description: Lists the runtime parameters, including the limits of virtual hosts.

  - summary: Get a parameter
    routes:
      - GET parameters/{component}/{vhost}/{name} getParameter
    responses: {200: Parameter}
    description: Returns a parameter that an import has stored.

  - summary: Set a parameter
    routes:
      - PUT parameters/{component}/{vhost}/{name} putParameter
    body: ParameterUpdate
    responses: {204: ""}
    description: >-
      An administrator can set the components `operator_policy` and `vhost-limits`. All others are
      rejected, because TriageMQ runs no plugins.

  - summary: Delete a parameter
    routes:
      - DELETE parameters/{component}/{vhost}/{name} deleteParameter
    responses: {204: ""}
    description: Removes a parameter that an import has stored.

  - summary: List global parameters
    routes:
      - GET global-parameters listGlobalParameters
    responses: {200: "[]GlobalParameter"}
    description: Lists the parameters of the cluster.

  - summary: Get a global parameter
    routes:
      - GET global-parameters/{name} getGlobalParameter
    responses: {200: GlobalParameter}
    description: Returns one parameter of the cluster.

  - summary: Set a global parameter
    routes:
      - PUT global-parameters/{name} putGlobalParameter
    body: ParameterUpdate
    responses: {201: "", 204: ""}
    description: Creates or replaces a parameter of the cluster.

  - summary: Delete a global parameter
    routes:
      - DELETE global-parameters/{name} deleteGlobalParameter
    responses: {204: ""}
    description: Removes a parameter of the cluster.
