"""Sends most of the requests to existing objects, so that they do not just get a 404."""

import schemathesis

EXISTING = {"bucket_id": "b", "collection_id": "c"}
OBJECTS = {"/buckets/{id}": "b", "/buckets/{bucket_id}/groups/{id}": "g", "/buckets/{bucket_id}/collections/{id}": "c",
           "/buckets/{bucket_id}/collections/{collection_id}/records/{id}": "r"}


@schemathesis.hook
def map_path_parameters(context, path_parameters):
    """Replaces most of the generated names with those of existing objects."""
    if not path_parameters:
        return path_parameters
    named = dict(path_parameters)
    # The generated names decide, so that a seed always gives the same requests.
    if sum(len(str(value)) for value in named.values()) % 4 == 3:
        return named
    for name, value in EXISTING.items():
        if name in named:
            named[name] = value
    path = context.operation.path
    # The bucket itself must not be deleted, because nothing would be left to test.
    if "id" in named and path in OBJECTS and not (context.operation.method.upper() == "DELETE" and path != list(OBJECTS)[-1]):
        named["id"] = OBJECTS[path]
    return named


@schemathesis.hook
def map_query(context, query):
    """Shortens long polls, which would look like a server that hangs."""
    wait = (query or {}).get("_wait")
    try:
        long = float(wait) > 1
    except (TypeError, ValueError):  # missing or not a number: keep it
        return query
    return {**query, "_wait": "1"} if long else query


@schemathesis.hook
def map_body(context, body):
    """Does the same for the long polls of /live."""
    wait = body.get("wait") if isinstance(body, dict) and context.operation.path == "/live" else None
    return {**body, "wait": 0.1} if isinstance(wait, (int, float)) and wait > 0.1 else body
