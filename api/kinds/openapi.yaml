# The data of Kinto's kinds. A record can have any.
swagger: "2.0"

definitions:
  bucket:
    title: Data
    type: object
    additionalProperties: {}
    properties:
      collection:schema: {type: object, additionalProperties: {}}
      group:schema: {type: object, additionalProperties: {}}
      record:schema: {type: object, additionalProperties: {}}
  group:
    title: Data
    type: object
    additionalProperties: {}
    properties: {members: {title: Members, type: array, default: [], items: {type: string}}}
  collection:
    title: Data
    type: object
    additionalProperties: {}
    properties:
      cache_expires: {title: Cache Expires, type: integer, maximum: 2147483648}
      schema: {title: Schema, type: object, additionalProperties: {}}
