# The published collections, and their changesets.
swagger: "2.0"

paths:
  /buckets/monitor/collections/changes/records:
    get:
      operationId: get_changes
      tags: [Changes]
      security: []
      responses:
        "200":
          description: The published collections and their timestamps.
          schema: {type: object}

  /buckets/{bid}/collections/{cid}/changeset:
    get:
      operationId: get_collection-changeset
      tags: [Changes]
      parameters:
        - {in: query, name: _expected, type: string, required: true}
        - {in: query, name: _since, type: string}
      responses:
        "200":
          description: Metadata, timestamp and records of a collection.
          schema: {type: object}

  /__broadcasts__:
    get:
      operationId: broadcast_view
      tags: [Utilities]
      security: []
      responses:
        "200":
          description: Return the current version number to be broadcasted via Push.
          schema: {type: object}
