# The search in all records that a user may read.
swagger: "2.0"

paths:
  /__search__:
    get:
      operationId: search_records
      tags: [Search]
      security: []
      parameters:
        - in: query
          name: q
          description: The words that a record must contain.
          type: string
          required: true
        - {in: query, name: _limit, type: integer}
        - in: query
          name: _token
          description: The next of the previous answer, to go on from there.
          type: string
      responses:
        "200":
          description: The records that the user may read and that have all words, the newest first.
          schema:
            type: object
            required: [data, searched]
            properties:
              data:
                type: array
                items:
                  type: object
                  required: [id, last_modified, bucket_id, collection_id, uri, matches]
                  properties:
                    bucket_id: {type: string}
                    collection_id: {type: string}
                    id: {type: string}
                    last_modified: {type: integer}
                    matches:
                      type: array
                      items:
                        type: object
                        required: [field, text]
                        properties:
                          field: {type: string}
                          text: {type: array, items: {type: string}}
                    uri: {type: string}
              next: {type: string}
              searched: {type: integer}
        "400": {description: The request is invalid.}
