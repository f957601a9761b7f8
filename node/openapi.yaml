# The endpoints for operators.
swagger: "2.0"

paths:
  /__cluster__/members:
    get:
      operationId: get_cluster_members
      tags: [Operation]
      responses:
        "200":
          description: The members, and the former members whose names are still taken.
          schema: {type: object}

  /__cluster__/members/{name}/promote:
    post:
      operationId: create_member_promote
      tags: [Operation]
      consumes: [application/json]
      responses:
        "200": {$ref: "#/responses/Done"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "409": {$ref: "#/responses/Conflict"}

  /__cluster__/members/{name}/demote:
    post:
      operationId: create_member_demote
      tags: [Operation]
      consumes: [application/json]
      responses:
        "200": {$ref: "#/responses/Done"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "409": {$ref: "#/responses/Conflict"}

  /__cluster__/members/{name}/remove:
    post:
      operationId: create_member_remove
      tags: [Operation]
      consumes: [application/json]
      responses:
        "200": {$ref: "#/responses/Done"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "409": {$ref: "#/responses/Conflict"}

  /__cluster__/members/{name}/forget:
    post:
      operationId: create_member_forget
      tags: [Operation]
      consumes: [application/json]
      responses:
        "200": {$ref: "#/responses/Done"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "409": {$ref: "#/responses/Conflict"}

  /__cluster__/transfer:
    post:
      operationId: create_cluster_transfer
      tags: [Operation]
      consumes: [application/json]
      responses:
        "200": {$ref: "#/responses/Done"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "409": {$ref: "#/responses/Conflict"}

  /__backups__:
    get:
      operationId: get_backups
      tags: [Operation]
      responses:
        "200":
          description: The schedule, the archives, and the times that can be restored.
          schema: {type: object}
    post:
      operationId: create_backup
      tags: [Operation]
      consumes: [application/json]
      responses:
        "202": {$ref: "#/responses/Accepted"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "409": {$ref: "#/responses/Conflict"}

  /__backups__/{name}/verify:
    post:
      operationId: create_backup_verify
      tags: [Operation]
      consumes: [application/json]
      responses:
        "202": {$ref: "#/responses/Accepted"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "409": {$ref: "#/responses/Conflict"}

  /__settings__:
    get:
      operationId: get_settings
      tags: [Operation]
      responses:
        "200": {description: "The settings of each node, without secrets.", schema: {type: object}}

  /__log__:
    get:
      operationId: get_log
      tags: [Operation]
      responses:
        "200": {description: The newest lines of the log of each node., schema: {type: object}}

  /__audit__:
    get:
      operationId: get_audit
      tags: [Operation]
      responses:
        "200":
          description: The newest matching events in the audit logs of all nodes.
          schema: {type: object}

responses:
  Done:
    description: 'Done, or done already. "done" says what.'
    schema: {type: object, properties: {done: {type: string}}}
  Unauthorized:
    description: Nobody is signed in.
  Forbidden:
    description: The user is not in quinto.cluster_principals.
  NotFound:
    description: There is no such node or archive.
  Conflict:
    description: Refused. Nothing was done.
  Accepted:
    description: The node has begun. GET /__backups__ shows the result.
    schema: {type: object, properties: {node: {type: string}}}
