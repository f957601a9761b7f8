swagger: "2.0"

paths:
  /signin:
    get:
      operationId: get_provider_links
      tags: [Signin]
      responses:
        "200": {description: "The providers that are linked to the sender's account."}
        "401": {description: "Credentials are needed."}

  /signin/{provider}:
    post:
      operationId: begin_signin
      tags: [Signin]
      parameters:
        - {in: path, name: provider, type: string, required: true}
        - in: body
          name: body
          required: true
          schema:
            type: object
            properties:
              callback: {type: string}
              challenge: {type: string}
      responses:
        "200": {description: "data.url is where the browser has to go."}
        "400": {description: "The request is invalid."}
        "424": {description: "The provider cannot be used."}

  /signin/{provider}/callback:
    get:
      operationId: get_signin_callback
      tags: [Signin]
      parameters:
        - {in: path, name: provider, type: string, required: true}
        - {in: query, name: code, type: string}
        - {in: query, name: state, type: string}
        - {in: query, name: error, type: string}
      responses:
        "307": {description: "To the page, with a code in the fragment."}
        "400": {description: "The request is invalid."}

  /signin/{provider}/session:
    post:
      operationId: finish_signin
      tags: [Signin]
      parameters:
        - {in: path, name: provider, type: string, required: true}
        - in: body
          name: body
          required: true
          schema:
            type: object
            properties:
              code: {type: string}
              verifier: {type: string}
              otp: {type: string}
              sudo: {type: boolean}
      responses:
        "201": {description: "As for POST /sessions."}
        "400": {description: "The request is invalid."}
        "401": {description: "A one-time code is needed in otp."}
        "403": {description: "The user is locked out, or needs the password."}

  /signin/{provider}/link:
    post:
      operationId: link_provider
      tags: [Signin]
      parameters:
        - {in: path, name: provider, type: string, required: true}
        - in: body
          name: body
          required: true
          schema:
            type: object
            properties:
              code: {type: string}
              verifier: {type: string}
      responses:
        "200": {description: "The provider now signs in to this account."}
        "400": {description: "The request is invalid."}
        "401": {description: "Credentials are needed."}
        "403": {description: "A session is not enough."}
        "409": {description: "Another account has this link."}
    delete:
      operationId: unlink_provider
      tags: [Signin]
      parameters:
        - {in: path, name: provider, type: string, required: true}
      responses:
        "200": {description: "There is no link any more."}
        "401": {description: "Credentials are needed."}
