name: room-booking
roles:
  booking: {command: python3 booking.py, port: 8080}
  hotel: {command: python3 hotel.py, port: 8080}
  tests: {idle: true}
spare: {hotel: [kill, power]}
test:
  - {name: guests, command: python3 guests.py, when: once, indeterminate: [3]}
  - {name: reconcile, command: python3 reconcile.py, when: final}
