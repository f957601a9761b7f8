# The endpoints that tell something about the server.
swagger: "2.0"

paths:
  /__heartbeat__:
    get:
      operationId: __heartbeat__
      tags: [Utilities]
      security: []
      responses:
        "200": {description: Server is working properly., schema: {$ref: "#/definitions/AnyObject"}}
        "503":
          description: One or more subsystems failing.
          schema: {$ref: "#/definitions/AnyObject"}

  /__lbheartbeat__:
    get:
      operationId: __lbheartbeat__
      tags: [Utilities]
      security: []
      responses:
        "200":
          description: Returned if server is reachable.
          schema: {title: SchemaNode, type: object}

  /__version__:
    get:
      operationId: __version__
      tags: [Utilities]
      security: []
      responses:
        "200":
          description: Return the running Instance version information.
          schema: {$ref: "#/definitions/AnyObject"}

  /__nodes__:
    get:
      operationId: __nodes__
      tags: [Utilities]
      security: []
      responses:
        "200":
          description: Return the URLs at which clients reach the nodes.
          schema: {$ref: "#/definitions/AnyObject"}
        "503":
          description: This node does not know all others yet.
          schema: {$ref: "#/definitions/AnyObject"}

  /__api__:
    get:
      operationId: get_openapi_spec
      tags: [Utilities]
      security: []
      responses:
        "200":
          description: Return an OpenAPI description of the running instance.
          schema: {$ref: "#/definitions/AnyObject"}

  /contribute.json:
    get:
      operationId: contribute
      tags: [Utilities]
      security: []
      responses:
        "200":
          description: Return open source contributing information.
          schema: {$ref: "#/definitions/AnyObject"}

  /__cluster__:
    get:
      operationId: get_cluster
      tags: [Operation]
      parameters:
        - {name: _consistency, in: query, type: string, enum: [linearizable], description: First catch up with the leader.}
      responses:
        "200": {description: "The leader, and how each node is.", schema: {type: object}}
        "400": {description: The query has another parameter or value.}
        "403": {description: The settings do not let the user see the cluster.}
        "503": {description: No leader confirms that this node is up to date.}

definitions:
  AnyObject:
    title: SchemaNode
    type: object
    additionalProperties: {}
