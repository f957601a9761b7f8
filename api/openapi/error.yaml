# Every answer with a status of 400 or more has this schema, unless its file gives it another one.
swagger: "2.0"

definitions:
  Error:
    title: ErrorSchema
    type: object
    required: [code, errno, error]
    properties:
      code: {title: Code, type: integer}
      errno: {title: Errno, type: integer}
      error: {title: Error, type: string}
      message: {title: Message, type: string}
      info: {title: Info, type: string}
      details: {}
