# Subscriptions to Web Push.
swagger: "2.0"

paths:
  /push:
    get:
      operationId: get_push_subscriptions
      tags: [Push]
      responses:
        "200": {description: The subscriptions of the user., schema: {type: object}}

  /push/{id}:
    put:
      operationId: update_push_subscription
      tags: [Push]
      consumes: [application/json]
      parameters:
        - $ref: "#/parameters/id"
        - in: body
          name: subscription
          required: true
          schema:
            type: object
            required: [data]
            properties:
              data:
                type: object
                required: [endpoint, keys]
                properties:
                  endpoint: {type: string}
                  lists: {type: array, items: {type: string}}
                  keys:
                    type: object
                    required: [p256dh, auth]
                    properties: {p256dh: {type: string}, auth: {type: string}}
      responses:
        "200":
          description: The subscription, with the lists that it has got.
          schema: {type: object}
    delete:
      operationId: delete_push_subscription
      tags: [Push]
      parameters:
        - $ref: "#/parameters/id"
      responses:
        "200": {description: The subscription has ended., schema: {type: object}}

parameters:
  id:
    in: path
    name: id
    description: the first 16 hexadecimal digits of the SHA-256 of the endpoint
    type: string
    required: true
