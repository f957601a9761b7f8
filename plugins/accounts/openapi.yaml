# The endpoints of account mail, and the data of an account.
swagger: "2.0"

paths:
  /accounts/{id}/validate/{key}:
    post:
      operationId: validate_account
      tags: [Accounts]
      security: []
      parameters:
        - {in: path, name: id, type: string, required: true}
        - {in: path, name: key, type: string, required: true}
      responses:
        "200":
          description: The address is confirmed. The request needs the credentials of the account.
          schema: {type: object}

  /accounts/{id}/reset-password:
    post:
      operationId: reset_password
      tags: [Accounts]
      security: []
      parameters:
        - {in: path, name: id, type: string, required: true}
      responses:
        "200":
          description: If the account has an address, a mail is on its way.
          schema: {type: object}

definitions:
  account:
    title: Data
    type: object
    required: [password]
    additionalProperties: {}
    properties: {password: {title: Password, type: string}}
