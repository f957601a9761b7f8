# Feeds of changes, and many streams in one request. A single stream is not described: it is a GET
# with another Accept header.
swagger: "2.0"

paths:
  /changes:
    get:
      operationId: get_changes_feed
      tags: [Changes]
      security: []
      parameters:
        - $ref: "#/parameters/since"
        - $ref: "#/parameters/wait"
        - {in: query, name: _limit, type: integer}
      responses:
        "200": {$ref: "#/responses/Changes"}

  /buckets/{bucket_id}/changes:
    get:
      operationId: get_bucket_changes_feed
      tags: [Changes]
      security: []
      parameters:
        - $ref: "#/parameters/since"
        - $ref: "#/parameters/wait"
        - {in: query, name: _limit, type: integer}
      responses:
        "200": {$ref: "#/responses/Changes"}

  /live:
    post:
      operationId: follow_streams
      tags: [Streams]
      security: []
      consumes: [application/json]
      parameters:
        - in: body
          name: streams
          required: true
          schema:
            type: object
            required: [streams]
            additionalProperties: false
            properties:
              streams:
                type: array
                maxItems: 1000
                items:
                  type: object
                  required: [n, get]
                  additionalProperties: false
                  properties:
                    n:
                      description: >-
                        The number of the stream in the messages. No other stream may have it.
                      type: integer
                      minimum: 1
                      maximum: 2147483647
                    get:
                      description: The path and query to follow.
                      type: string
                      minLength: 1
              wait:
                description: Seconds to wait for a change, up to 25.
                type: number
                minimum: 0
      responses:
        "200":
          description: >-
            The messages of the streams, each as [n, event]. With Accept: text/event-stream, they
            come as events without an end.
          schema:
            type: object
            required: [data]
            properties: {data: {type: array, items: {type: array, items: {}}}}
        "400": {description: The request is invalid.}
        "413": {description: The body is too large.}
        "415": {description: The body is not JSON.}
        "503": {description: There are too many streams.}

parameters:
  since:
    in: query
    name: _since_revision
    description: The id of the last change that is known.
    type: string
  wait:
    in: query
    name: _wait
    description: Seconds to wait for a change, up to 25.
    type: integer

responses:
  Changes:
    description: The changes that the user may see, in their order.
    schema: {title: SchemaNode, type: object, additionalProperties: {}}
