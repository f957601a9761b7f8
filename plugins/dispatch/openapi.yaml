# The state of the webhooks that buckets and collections declare.
swagger: "2.0"

paths:
  /buckets/{bucket_id}/webhooks:
    get:
      operationId: get_bucket_webhooks
      tags: [Webhooks]
      responses:
        "200": {$ref: "#/responses/Webhooks"}

  /buckets/{bucket_id}/collections/{collection_id}/webhooks:
    get:
      operationId: get_collection_webhooks
      tags: [Webhooks]
      responses:
        "200": {$ref: "#/responses/Webhooks"}

responses:
  Webhooks:
    description: State, lag, last errors and dead letters of the webhooks that the object declares.
    schema: {type: object}
