// The HTTP server that the Node.js services share.
const { createServer } = require("node:http");
const { text } = require("node:stream/consumers");

// Calls the application with the method, the parts of the path and the body, and sends its result as JSON.
exports.serve = (application) => {
  const server = createServer(async (request, response) => {
    try {
      const result = await application(request.method, request.url.split("/").slice(1), await text(request));
      response.end(JSON.stringify(result));
    } catch (error) {
      console.error(`${request.method} ${request.url} failed: ${error}`);
      response.statusCode = 500;
      response.end('{"error": "internal error"}');
    }
  });
  server.listen(process.env.PORT, process.env.ADDRESS);
};
