# What only the document in OpenAPI 3.1 has. In Swagger 2.0, these operations are exactly Kinto's.
swagger: "2.0"

# By operationId: more parameters, and more headers of the answers that are no errors.
x-additions:
  get_records:
    parameters:
      - $ref: "#/parameters/_group"
      - $ref: "#/parameters/_sum"
      - $ref: "#/parameters/any"
      - $ref: "#/parameters/all"
      - $ref: "#/parameters/none"
  delete_records:
    parameters:
      - $ref: "#/parameters/any"
      - $ref: "#/parameters/all"
      - $ref: "#/parameters/none"
  batch:
    parameters:
      - $ref: "#/parameters/Quinto-Sync"
    headers:
      Quinto-History: &history
        type: string
        description: >-
          The mark of the history, then MARK=REVISION for what it contains of earlier ones.
  update_record: &write
    parameters:
      - $ref: "#/parameters/Quinto-Sync"
    headers:
      Quinto-History: *history
      Quinto-Replaced:
        type: string
        description: "The last_modified of the record before (0: none) and after the write."
  patch_record: *write
  delete_record: *write
  create_attachment: *write
  delete_attachment: *write

parameters:
  _group:
    in: query
    name: _group
    required: false
    type: array
    items: {type: string}
    description: >-
      Up to three fields. The answer has a row with id, group and count for each of their values.
  _sum:
    in: query
    name: _sum
    required: false
    type: string
    description: A field to add up. The answer has rows with id, group, count, sum and summed.
  any:
    in: query
    name: any
    required: false
    type: string
    description: >-
      A JSON array of objects with filters, such as [{"status":"open"},{"min_priority":5}].
      At least one object must hold.
  all:
    in: query
    name: all
    required: false
    type: string
    description: >-
      A JSON array of objects with filters, such as [{"status":"open"},{"min_priority":5}].
      All objects must hold.
  none:
    in: query
    name: none
    required: false
    type: string
    description: >-
      A JSON array of objects with filters, such as [{"status":"open"},{"min_priority":5}].
      No object may hold.
  Quinto-Sync:
    in: header
    name: Quinto-Sync
    required: false
    type: string
    pattern: "^(1|retry=[0-9]{1,18}-[0-9a-f]{8})$"
    description: >-
      Asks for Quinto-History and Quinto-Replaced. With retry=REVISION-HISTORY, the request was
      perhaps sent before: a write that cannot be repeated safely gets a 409.

definitions:
  JSONPatch: # RFC 6902
    type: array
    items:
      type: object
      required: [op, path]
      properties:
        op: {enum: [add, remove, replace, move, copy, test]}
        path: {type: string}
        from: {type: string}
        value: {}
