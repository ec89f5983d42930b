nova_module(http
  SOURCES head.c http.c lines.c reading.c stream.c text.c
  MODULES rpc net crypto base
  LIBRARIES Llhttp::Llhttp Jansson::Jansson)
