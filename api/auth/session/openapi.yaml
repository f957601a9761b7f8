# Sessions, locks of users, one-time codes and passkeys.
swagger: "2.0"

paths:
  /sessions:
    get:
      operationId: get_sessions
      tags: [Sessions]
      responses:
        "200": {description: The sessions of the user., schema: {type: object}}
    post:
      operationId: create_session
      tags: [Sessions]
      consumes: [application/json]
      parameters:
        - in: body
          name: session
          required: false
          schema:
            type: object
            properties:
              data:
                type: object
                properties:
                  name: {type: string, maxLength: 100}
                  code: {type: string}
                  sudo: {type: boolean}
                  until: {type: integer}
                  grants:
                    type: array
                    minItems: 1
                    maxItems: 20
                    items:
                      type: object
                      required: [uri, right]
                      properties: {uri: {type: string}, right: {type: string, enum: [read, write]}}
        - in: query
          name: short
          description: "true: a session like those of the admin page"
          type: string
          required: false
      responses:
        "201":
          description: A token that replaces the credentials until the session ends.
          schema: {type: object}
    delete:
      operationId: delete_sessions
      tags: [Sessions]
      parameters:
        - in: query
          name: user
          description: "for administrators: end all sessions, API keys and passkeys of this user"
          type: string
          required: false
      responses:
        "200": {description: All other sessions of the user have ended., schema: {type: object}}

  /sessions/{id}:
    patch:
      operationId: renew_session
      tags: [Sessions]
      parameters:
        - $ref: "#/parameters/session"
      responses:
        "200": {description: The session lasts longer., schema: {type: object}}
    delete:
      operationId: delete_session
      tags: [Sessions]
      parameters:
        - $ref: "#/parameters/session"
      responses:
        "200": {description: The session has ended., schema: {type: object}}

  /__locks__:
    get:
      operationId: get_locks
      tags: [Sessions]
      responses:
        "200": {description: The users who are locked out., schema: {type: object}}

  /__locks__/{user}:
    put:
      operationId: lock_user
      tags: [Sessions]
      parameters:
        - $ref: "#/parameters/user"
      responses:
        "200": {description: The user is locked out., schema: {type: object}}
    delete:
      operationId: unlock_user
      tags: [Sessions]
      parameters:
        - $ref: "#/parameters/user"
      responses:
        "200": {description: The user can sign in again., schema: {type: object}}

  /totp:
    get:
      operationId: get_totp
      tags: [Sessions]
      responses:
        "200": {description: Whether the user has one-time codes., schema: {type: object}}
    post:
      operationId: create_totp
      tags: [Sessions]
      responses:
        "201": {description: A secret for an authenticator., schema: {type: object}}
    delete:
      operationId: delete_totp
      tags: [Sessions]
      responses:
        "200": {description: The password is enough again., schema: {type: object}}

  /totp/confirm:
    post:
      operationId: confirm_totp
      tags: [Sessions]
      consumes: [application/json]
      parameters:
        - in: body
          name: code
          required: true
          schema:
            type: object
            properties:
              data: {type: object, properties: {secret: {type: string}, code: {type: string}}}
      responses:
        "200":
          description: Signing in needs a code from now on. The answer has the recovery codes.
          schema: {type: object}

  /totp/recovery-codes:
    post:
      operationId: create_recovery_codes
      tags: [Sessions]
      responses:
        "200": {description: New recovery codes. The old ones work no more., schema: {type: object}}

  /passkeys:
    get:
      operationId: get_passkeys
      tags: [Passkeys]
      responses:
        "200": {description: The passkeys of the user., schema: {type: object}}

  /passkeys/begin:
    post:
      operationId: begin_passkey
      tags: [Passkeys]
      security: []
      consumes: [application/json]
      parameters:
        - in: body
          name: ceremony
          required: true
          schema:
            type: object
            properties:
              data: {type: object, properties: {purpose: {type: string, enum: [register, sign-in]}}}
      responses:
        "200":
          description: Options for the browser, and a state to send back.
          schema: {type: object}

  /passkeys/finish:
    post:
      operationId: finish_passkey
      tags: [Passkeys]
      security: []
      consumes: [application/json]
      parameters:
        - in: body
          name: ceremony
          required: true
          schema:
            type: object
            properties:
              data:
                type: object
                properties:
                  name: {type: string, maxLength: 100}
                  short: {type: boolean}
                  sudo: {type: boolean}
                  state: {type: string}
                  credential: {type: object}
      responses:
        "201": {description: "The new passkey, or the new session.", schema: {type: object}}

  /passkeys/{id}:
    delete:
      operationId: delete_passkey
      tags: [Passkeys]
      parameters:
        - {in: path, name: id, type: string, required: true}
      responses:
        "200": {description: The passkey works no more., schema: {type: object}}

parameters:
  session:
    in: path
    name: id
    description: the id of a session, or current
    type: string
    required: true
  user:
    in: path
    name: user
    description: with its prefix, such as account:bob
    type: string
    required: true
