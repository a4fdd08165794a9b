title: Findings
description: >-
  Findings say what is wrong, what the effect is and what to do. See docs/reference/findings.md.
operations:
  - summary: List findings
    routes:
      - GET findings listFindings
      - GET findings/{vhost} listFindingsInVHost
    page: FindingPage
    responses: {200: "[]Finding"}
    parameters:
      code: Selects the findings with this code. An unknown code is an error.
      severity: Selects the findings with this severity.
      kind: Selects the findings about this kind of object.
      name: Selects the findings about the object with exactly this name.
      folded: >-
        Returns only the first finding of each `fold`, and omits those that are shown as the `cause`
        of another one.
    description: Returns the findings that you may see, the most urgent first.
