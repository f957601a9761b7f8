# Downloads, signed links and resumable uploads. Package plan describes the attachment of a record.
swagger: "2.0"

paths:
  /attachments/{location}:
    get:
      operationId: download_attachment
      tags: [Attachment]
      produces: ["*/*"]
      parameters:
        - {in: header, name: Range, type: string, required: false}
        - {in: header, name: If-Range, type: string, required: false}
        - {in: header, name: If-Match, type: string, required: false}
        - {in: header, name: If-None-Match, type: string, required: false}
        - in: query
          name: _signature
          description: From a signed link, in place of a user.
          type: string
      responses:
        "200":
          description: The file. Its location may have slashes.
          schema: {type: string, format: binary}
        "206": {description: The range., schema: {type: string, format: binary}}
        "304": {description: The file is the same.}
        default: {description: The request was refused.}

  /attachment-links/{location}:
    get:
      operationId: get_attachment_link
      tags: [Attachment]
      responses:
        "200":
          description: A link that needs no user, for some seconds.
          schema:
            type: object
            required: [url, expires_in]
            properties: {expires_in: {type: integer}, url: {type: string}}
        default: {description: The request was refused.}

  /buckets/{bucket_id}/collections/{collection_id}/records/{id}/attachment/uploads:
    post:
      operationId: create_upload
      tags: [Attachment]
      parameters:
        - $ref: "#/parameters/Tus-Resumable"
        - {in: header, name: Upload-Length, type: integer, required: true}
        - {in: header, name: Upload-Metadata, type: string, required: true}
      responses:
        "201": {description: A resumable upload has begun., headers: {Location: {type: string}}}
        default: {description: The request was refused.}

  /buckets/{bucket_id}/collections/{collection_id}/records/{id}/attachment/uploads/{upload_id}:
    head:
      operationId: get_upload
      tags: [Attachment]
      parameters:
        - $ref: "#/parameters/Tus-Resumable"
      responses:
        "200": {description: How far the upload is., headers: {Upload-Offset: {type: integer}}}
        default: {description: The request was refused.}
    patch:
      operationId: continue_upload
      tags: [Attachment]
      consumes: [application/offset+octet-stream]
      parameters:
        - $ref: "#/parameters/Tus-Resumable"
        - {in: header, name: Upload-Offset, type: integer, required: true}
        - {in: body, name: bytes, required: true, schema: {type: string, format: binary}}
      responses:
        "204": {description: The bytes are stored., headers: {Upload-Offset: {type: integer}}}
        default: {description: The request was refused.}
    delete:
      operationId: delete_upload
      tags: [Attachment]
      parameters:
        - $ref: "#/parameters/Tus-Resumable"
      responses:
        "204": {description: The upload is given up.}
        default: {description: The request was refused.}

parameters:
  Tus-Resumable:
    in: header
    name: Tus-Resumable
    type: string
    required: true
    enum: ["1.0.0"]
