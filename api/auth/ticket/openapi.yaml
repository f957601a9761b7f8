# Tickets for streams.
swagger: "2.0"

paths:
  /stream-tickets:
    post:
      operationId: create_stream_ticket
      tags: [Streams]
      consumes: [application/json]
      parameters:
        - in: body
          name: stream
          required: false
          schema:
            type: object
            additionalProperties: false
            properties:
              uri:
                description: The path and query of the only stream that the ticket opens.
                type: string
      responses:
        "201":
          description: >-
            A ticket that works once, for a few seconds, in the parameter _ticket of a stream.
          schema: {type: object}
