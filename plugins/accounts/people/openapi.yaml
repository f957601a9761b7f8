# Profiles and invitations.
swagger: "2.0"

paths:
  /people:
    get:
      operationId: get_people
      tags: [People]
      parameters:
        - {in: query, name: id, type: string, required: false}
        - {in: query, name: email, type: string, required: false}
      responses:
        "200":
          description: The user with exactly this id or address, or nobody.
          schema: {type: object}

  /people/me:
    get:
      operationId: get_profile
      tags: [People]
      responses:
        "200": {description: The sender's profile., schema: {type: object}}
    patch:
      operationId: patch_profile
      tags: [People]
      consumes: [application/json]
      parameters:
        - in: body
          name: body
          required: true
          schema:
            type: object
            properties:
              data:
                type: object
                properties:
                  name: {type: string}
                  email: {type: string}
                  findable: {type: boolean}
                  key: {type: object}
      responses:
        "200": {description: The new profile., schema: {type: object}}
    delete:
      operationId: delete_profile
      tags: [People]
      responses:
        "200": {description: All data of the sender are deleted., schema: {type: object}}
        "202": {description: "Some are left: ask again.", schema: {type: object}}

  /invitations:
    get:
      operationId: get_invitations
      tags: [People]
      responses:
        "200": {description: The sender's open invitations., schema: {type: object}}
    post:
      operationId: create_invitation
      tags: [People]
      consumes: [application/json]
      parameters:
        - in: body
          name: body
          required: true
          schema:
            type: object
            properties:
              data:
                type: object
                properties:
                  uri: {type: string}
                  email: {type: string}
                  right: {type: string, enum: [read, write, member]}
      responses:
        "201": {description: The invitation., schema: {type: object}}

  /invitations/{id}:
    delete:
      operationId: delete_invitation
      tags: [People]
      parameters:
        - {in: path, name: id, type: string, required: true}
      responses:
        "200": {description: The invitation is withdrawn., schema: {type: object}}

  /invitations/{id}/accept:
    post:
      operationId: accept_invitation
      tags: [People]
      consumes: [application/json]
      parameters:
        - {in: path, name: id, type: string, required: true}
        - in: body
          name: body
          required: true
          schema: {type: object, properties: {key: {type: string}}}
      responses:
        "200": {description: The sender has the right., schema: {type: object}}
