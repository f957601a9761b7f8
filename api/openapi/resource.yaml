# The operations of each kind of objects, as in Kinto's document. resource.go puts in the kind's
# names for the words in capitals, and completes the definitions Data, Permissions and Object.
swagger: "2.0"

paths:
  /list:
    get:
      operationId: get_KIND_PLURAL
      tags: [KIND_TAG]
      parameters:
        - $ref: "#/parameters/_limit"
        - $ref: "#/parameters/_sort"
        - $ref: "#/parameters/_token"
        - $ref: "#/parameters/_since"
        - $ref: "#/parameters/_to"
        - $ref: "#/parameters/_before"
        - $ref: "#/parameters/id"
        - $ref: "#/parameters/last_modified"
        - $ref: "#/parameters/_fields"
        - $ref: "#/parameters/If-Match"
        - $ref: "#/parameters/If-None-Match"
      responses:
        "200": {$ref: "#/responses/List"}
        "304": {$ref: "#/responses/Unchanged"}
        "400": {$ref: "#/responses/Invalid"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "406": {$ref: "#/responses/NotAcceptable"}
        "412": {$ref: "#/responses/Changed"}
        default: {$ref: "#/responses/Unexpected"}
    post:
      operationId: create_KIND_NAME
      tags: [KIND_TAG]
      consumes: [application/json]
      parameters:
        - $ref: "#/parameters/Object"
        - $ref: "#/parameters/If-Match"
        - $ref: "#/parameters/If-None-Match"
      responses:
        "200": {$ref: "#/responses/Existing"}
        "201": {$ref: "#/responses/Posted"}
        "400": {$ref: "#/responses/Invalid"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "406": {$ref: "#/responses/NotAcceptable"}
        "412": {$ref: "#/responses/Changed"}
        "415": {$ref: "#/responses/Media"}
        default: {$ref: "#/responses/Unexpected"}
    delete:
      operationId: delete_KIND_PLURAL
      tags: [KIND_TAG]
      parameters:
        - $ref: "#/parameters/_limit"
        - $ref: "#/parameters/_sort"
        - $ref: "#/parameters/_token"
        - $ref: "#/parameters/_since"
        - $ref: "#/parameters/_to"
        - $ref: "#/parameters/_before"
        - $ref: "#/parameters/id"
        - $ref: "#/parameters/last_modified"
        - $ref: "#/parameters/If-Match"
        - $ref: "#/parameters/If-None-Match"
      responses:
        "200": {$ref: "#/responses/AnyList"}
        "400": {$ref: "#/responses/Invalid"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "406": {$ref: "#/responses/NotAcceptable"}
        "412": {$ref: "#/responses/Changed"}
        default: {$ref: "#/responses/Unexpected"}

  /object:
    get:
      operationId: get_KIND_NAME
      tags: [KIND_TAG]
      parameters:
        - $ref: "#/parameters/_fields"
        - $ref: "#/parameters/If-Match"
        - $ref: "#/parameters/If-None-Match"
      responses:
        "200": {$ref: "#/responses/Target"}
        "304": {$ref: "#/responses/Unchanged"}
        "400": {$ref: "#/responses/Invalid"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "406": {$ref: "#/responses/NotAcceptable"}
        "412": {$ref: "#/responses/Changed"}
        default: {$ref: "#/responses/Unexpected"}
    put:
      operationId: update_KIND_NAME
      tags: [KIND_TAG]
      consumes: [application/json]
      parameters:
        - $ref: "#/parameters/Object"
        - $ref: "#/parameters/If-Match"
        - $ref: "#/parameters/If-None-Match"
      responses:
        "200": {$ref: "#/responses/Target"}
        "201": {$ref: "#/responses/Created"}
        "400": {$ref: "#/responses/Invalid"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "406": {$ref: "#/responses/NotAcceptable"}
        "412": {$ref: "#/responses/Changed"}
        "415": {$ref: "#/responses/Media"}
        default: {$ref: "#/responses/Unexpected"}
    patch:
      operationId: patch_KIND_NAME
      tags: [KIND_TAG]
      consumes: [application/json, application/merge-patch+json]
      parameters:
        - $ref: "#/parameters/If-Match"
        - $ref: "#/parameters/If-None-Match"
        - $ref: "#/parameters/Response-Behavior"
        - $ref: "#/parameters/AnyObject"
      responses:
        "200": {$ref: "#/responses/AnyTarget"}
        "400": {$ref: "#/responses/Invalid"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/NotFound"}
        "406": {$ref: "#/responses/NotAcceptable"}
        "412": {$ref: "#/responses/Changed"}
        "415": {$ref: "#/responses/Media"}
        default: {$ref: "#/responses/Unexpected"}
    delete:
      operationId: delete_KIND_NAME
      tags: [KIND_TAG]
      parameters:
        - $ref: "#/parameters/If-Match"
        - $ref: "#/parameters/If-None-Match"
      responses:
        "200": {$ref: "#/responses/AnyTarget"}
        "400": {$ref: "#/responses/Invalid"}
        "401": {$ref: "#/responses/Unauthorized"}
        "403": {$ref: "#/responses/Forbidden"}
        "404": {$ref: "#/responses/Deleted"}
        "406": {$ref: "#/responses/NotAcceptable"}
        "412": {$ref: "#/responses/Changed"}
        default: {$ref: "#/responses/Unexpected"}

parameters:
  _limit: &number
    in: query
    name: _limit
    required: false
    type: integer
    minimum: 0
    maximum: 9223372036854775808
  _since: {<<: *number, name: _since}
  _to: {<<: *number, name: _to}
  _before: {<<: *number, name: _before}
  last_modified: {<<: *number, name: last_modified}
  _sort: {in: query, name: _sort, required: false, type: array, items: {type: string}}
  _fields: {in: query, name: _fields, required: false, type: array, items: {type: string}}
  _token: {in: query, name: _token, required: false, type: string}
  id: {in: query, name: id, required: false, type: string}
  If-Match: &condition
    in: header
    name: If-Match
    required: false
    type: string
    pattern: &etag '^"([0-9]+?)"$|\*'
  If-None-Match: {<<: *condition, name: If-None-Match}
  Response-Behavior:
    in: header
    name: Response-Behavior
    required: false
    type: string
    enum: [full, light, diff]
  Object: &body
    in: body
    name: ObjectSchema
    required: true
    schema: {$ref: "#/definitions/Object"}
  AnyObject: {<<: *body, schema: {$ref: "#/definitions/AnyObject"}}

responses:
  List: &list
    description: Return a list of matching objects.
    headers: &timestamps
      Etag: {type: string, pattern: *etag}
      Last-Modified: {type: string}
    schema: {$ref: "#/definitions/List"}
  AnyList: {<<: *list, schema: {$ref: "#/definitions/AnyList"}}
  Target: &target
    description: Return the target object.
    headers: *timestamps
    schema: {$ref: "#/definitions/Object"}
  AnyTarget: {<<: *target, schema: {$ref: "#/definitions/AnyObject"}}
  Existing: {<<: *target, description: Return an existing object.}
  Posted: {<<: *target, description: Return a created object.}
  Created: {<<: *target, description: Return created object.}
  Unchanged:
    description: Response has not changed since value in If-None-Match header
    headers: *timestamps
  Invalid: {description: The request is invalid.}
  Unauthorized: {description: The request is missing authentication headers.}
  Forbidden:
    description: >-
      The user is not allowed to perform the operation, or the resource is not accessible.
  NotFound: {description: The object does not exist or was deleted.}
  Deleted: {description: The object does not exist or was already deleted.}
  NotAcceptable: {description: The client doesn't accept supported responses Content-Type.}
  Changed: {description: "Object was changed or deleted since value in `If-Match` header."}
  Media: {description: The client request was not sent with a correct Content-Type.}
  Unexpected: {description: Unexpected error.}

definitions:
  Data: {$ref: "#/definitions/AnyData"}
  AnyData: {title: Data, type: object, additionalProperties: {}}
  Permissions: {title: Permissions, type: object}
  Object:
    title: ObjectSchema
    type: object
    properties:
      data: {$ref: "#/definitions/Data"}
      permissions: {$ref: "#/definitions/Permissions"}
  AnyObject:
    title: ObjectSchema
    type: object
    properties:
      data: {$ref: "#/definitions/AnyData"}
      permissions: {$ref: "#/definitions/Permissions"}
  List:
    title: Schema
    type: object
    properties:
      data: {type: array, default: [], items: {$ref: "#/definitions/Data"}}
  AnyList:
    title: Schema
    type: object
    properties:
      data: {type: array, default: [], items: {$ref: "#/definitions/AnyData"}}
