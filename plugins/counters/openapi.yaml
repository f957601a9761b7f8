# As in Kinto's document, which does not describe the answers.
swagger: "2.0"

paths:
  /__counters__:
    get:
      operationId: get_counters
      tags: [Counters]
      security: []
