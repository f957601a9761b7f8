# The snapshot, and the data of an entry, as in Kinto's document.
swagger: "2.0"

paths:
  /buckets/{bucket_id}/snapshot/collections/{collection_id}@{timestamp}:
    get:
      operationId: get_history_snapshot
      tags: [History_snapshot]
      parameters:
        - {in: path, name: bucket_id, type: string, required: true}
        - {in: path, name: collection_id, type: string, required: true}
        - {in: path, name: timestamp, type: integer, required: true}
      responses:
        "200": {description: Returns the records at the given timestamp.}
        "401": {description: The collection is not publicly readable.}
        "403": {description: No permission to read this collection.}

definitions:
  history:
    title: Data
    type: object
    required: [user_id, uri, action, date, resource_name, target]
    properties:
      action: {title: Action, type: string}
      bucket_id: {title: Bucket Id, type: string}
      collection_id: {title: Collection Id, type: string}
      date: {title: Date, type: string}
      group_id: {title: Group Id, type: string}
      record_id: {title: Record Id, type: string}
      resource_name: {title: Resource Name, type: string}
      target: {title: Target, type: object}
      uri: {title: Uri, type: string}
      user_id: {title: User Id, type: string}
