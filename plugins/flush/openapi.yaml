# As in Kinto's document, which does not describe the answers.
swagger: "2.0"

paths:
  /__flush__:
    post:
      operationId: create_flush
      tags: [Flush]
      security: []
