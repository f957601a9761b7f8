swagger: "2.0"

paths:
  /buckets/{bucket_id}/collections/{collection_id}/constraints:
    get:
      operationId: get_constraints
      tags: [Indexes]
      parameters:
        - {in: path, name: bucket_id, type: string, required: true}
        - {in: path, name: collection_id, type: string, required: true}
        - {in: query, name: after, type: string, description: The member "next" of an answer.}
      responses:
        "200":
          description: The unique fields and the references, with the records that violate them.
          schema:
            type: object
            properties:
              data:
                type: array
                items:
                  type: object
                  properties:
                    id: {type: string}
                    next: {type: string}
                    state: {type: string, enum: [building, ready]}
                    violations: {type: array, items: {type: object}}
        "400": {description: No constraint has this position.}
        "401": {description: Only writers of the collection can ask this.}
        "403": {description: Only writers of the collection can ask this.}
        "404": {description: The collection does not exist.}
