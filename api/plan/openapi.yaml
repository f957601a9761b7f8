# The endpoints that this package answers, and the data of its kinds.
swagger: "2.0"

paths:
  /:
    get:
      operationId: server_info
      tags: [Utilities]
      security: []
      responses:
        "200":
          description: Return information about the running Instance.
          schema: {title: SchemaNode, type: object, additionalProperties: {}}

  /batch:
    post:
      operationId: batch
      tags: [Batch]
      security: []
      consumes: [application/json]
      parameters:
        - in: body
          name: BatchPayloadSchema
          required: true
          schema:
            title: BatchPayloadSchema
            type: object
            required: [requests]
            properties:
              defaults:
                title: Defaults
                type: object
                properties:
                  body: {title: Body, type: object, additionalProperties: {}}
                  headers: {title: Headers, type: object, additionalProperties: {}}
                  method:
                    title: Method
                    type: string
                    enum: [GET, HEAD, DELETE, TRACE, POST, PUT, PATCH]
                  path: {title: Path, type: string, pattern: "^/"}
              requests:
                title: Requests
                type: array
                items:
                  type: object
                  required: [path]
                  properties:
                    body: {title: Body, type: object, additionalProperties: {}}
                    headers: {title: Headers, type: object, additionalProperties: {}}
                    method:
                      title: Method
                      type: string
                      enum: [GET, HEAD, DELETE, TRACE, POST, PUT, PATCH]
                    path: {title: Path, type: string, pattern: "^/"}
      responses:
        "200":
          description: Return a list of operation responses.
          schema:
            title: BatchResponseBodySchema
            type: object
            required: [responses]
            properties:
              responses:
                title: Responses
                type: array
                items:
                  type: object
                  required: [status, path]
                  properties:
                    body: {title: Body, type: object, additionalProperties: {}}
                    headers: {title: Headers, type: object, additionalProperties: {}}
                    path: {title: Path, type: string}
                    status: {title: Status, type: integer}
        "400": {description: The request was badly formatted.}
        default: {description: an unknown error occurred.}

  /__access__:
    get:
      operationId: get_access
      tags: [Permissions]
      parameters:
        - in: query
          name: uri
          description: Of a bucket, group, collection or record, such as /buckets/blog.
          type: string
          required: true
        - in: query
          name: principal
          description: Such as account:bob. Without it, the answer is about everybody.
          type: string
      responses:
        "200":
          description: The permissions on the object, and why the principal has them.
          schema:
            type: array
            items:
              type: object
              properties:
                because:
                  type: array
                  items:
                    type: object
                    properties:
                      as: {type: string}
                      permission: {type: string}
                      setting: {type: string}
                      uri: {type: string}
                hidden: {type: array, items: {type: string}}
                more: {type: boolean}
                permission: {type: string}
        "400": {description: The URI is not that of an object with permissions.}
        "401": {description: Only users with write permission can ask this.}
        "403": {description: Only users with write permission can ask this.}
        "404": {description: The object does not exist.}

  /__try__:
    post:
      operationId: try_write
      tags: [Access]
      parameters:
        - in: body
          name: body
          required: true
          schema:
            type: object
            required: [method, path]
            properties:
              as: {type: string}
              method: {type: string, enum: [PUT, PATCH, DELETE]}
              path: {type: string}
              body: {type: object}
              quinto: {type: object}
      responses:
        "200":
          description: The status that the write would get, with the record or the error.
          schema: {type: object, properties: {data: {type: object}}}
        "400": {description: The request is invalid.}
        "401": {description: Only writers of the bucket can ask this.}
        "403": {description: Only writers of the bucket can ask this.}
        "415": {description: The body is not JSON.}

  /buckets/{bucket_id}/collections/{collection_id}/indexes:
    get:
      operationId: get_indexes
      tags: [Indexes]
      parameters:
        - {in: path, name: bucket_id, type: string, required: true}
        - {in: path, name: collection_id, type: string, required: true}
      responses:
        "200":
          description: >-
            The declared indexes: how far this node has built them, and which queries use them.
          schema:
            type: object
            properties:
              data:
                type: array
                items:
                  type: object
                  properties:
                    bytes: {type: integer}
                    id: {type: string}
                    progress: {type: integer}
                    queries: {type: array, items: {type: object}}
                    state: {type: string, enum: [building, ready]}
                    uses: {type: integer}
        "401": {description: Only those who can read all records of the collection can ask this.}
        "403": {description: Only those who can read all records of the collection can ask this.}
        "404": {description: The collection does not exist.}

  /buckets/{bucket_id}/collections/{collection_id}/records/{id}/attachment:
    post:
      operationId: create_attachment
      tags: [Attachment]
      consumes: [multipart/form-data]
      parameters:
        - {in: formData, name: attachment, type: file}
        - in: formData
          name: upload
          description: "In place of attachment: the URL of a complete resumable upload."
          type: string
        - {in: formData, name: data, description: "Fields of the record, as JSON.", type: string}
        - in: formData
          name: permissions
          description: Permissions of the record, as JSON.
          type: string
        - {in: header, name: If-Match, type: string}
        - {in: header, name: If-None-Match, type: string}
      responses:
        "200": {description: The record has the file., schema: {$ref: "#/definitions/Attachment"}}
        "201":
          description: The record was created with the file.
          schema: {$ref: "#/definitions/Attachment"}
        default: {description: The request was refused.}
    delete:
      operationId: delete_attachment
      tags: [Attachment]
      parameters:
        - {in: header, name: If-Match, type: string}
        - {in: header, name: If-None-Match, type: string}
      responses:
        "204": {description: The record has no file.}
        default: {description: The request was refused.}

definitions:
  Attachment:
    type: object
    required: [filename, location, hash, mimetype, size]
    properties:
      filename: {type: string}
      hash: {type: string}
      location: {type: string}
      mimetype: {type: string}
      size: {type: integer}
  permissions:
    title: Data
    type: object
    required: [uri, resource_name, bucket_id]
    properties:
      bucket_id: {title: Bucket Id, type: string}
      collection_id: {title: Collection Id, type: string}
      group_id: {title: Group Id, type: string}
      record_id: {title: Record Id, type: string}
      resource_name: {title: Resource Name, type: string}
      uri: {title: Uri, type: string}
