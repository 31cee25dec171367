package library;

import jakarta.validation.Valid;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.dao.*;
import org.springframework.data.domain.*;
import org.springframework.data.jpa.repository.JpaRepository;
import org.springframework.http.*;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.servlet.support.ServletUriComponentsBuilder;

abstract class Controller<T extends Stored> {
    @Autowired JpaRepository<T, Long> repository;

    HttpStatus created() {
        return HttpStatus.CREATED;
    }

    T find(long id) {
        return repository.findById(id).orElseThrow(() -> new ResponseStatusException(HttpStatus.NOT_FOUND));
    }

    T replace(T stored, T body) {
        body.id = stored.id;
        body.version = stored.version;
        return repository.save(body);
    }

    @PostMapping
    public ResponseEntity<Void> create(@Valid @RequestBody T body) {
        body.id = null;
        var location = ServletUriComponentsBuilder.fromCurrentRequest().path("/{id}").build(repository.save(body).id);
        return ResponseEntity.status(created()).location(location).build();
    }

    @GetMapping
    public Page<T> list(Pageable pageable) {
        return repository.findAll(pageable);
    }

    @GetMapping("/{id}")
    public ResponseEntity<T> read(@PathVariable long id) {
        T stored = find(id);
        return ResponseEntity.ok().eTag(Long.toString(stored.version)).body(stored);
    }

    @DeleteMapping("/{id}")
    @ResponseStatus(HttpStatus.NO_CONTENT)
    public void delete(@PathVariable long id) {
        repository.delete(find(id));
    }

    @ExceptionHandler({DataIntegrityViolationException.class, ConcurrencyFailureException.class})
    @ResponseStatus(HttpStatus.CONFLICT)
    public void conflict() {}
}

/** The last writer wins. */
abstract class Replacing<T extends Stored> extends Controller<T> {
    @PutMapping("/{id}")
    public T update(@PathVariable long id, @Valid @RequestBody T body) {
        return replace(find(id), body);
    }
}

/** An update must name the version that it replaces. */
abstract class Conditional<T extends Stored> extends Controller<T> {
    @PutMapping("/{id}")
    public T update(@PathVariable long id, @RequestHeader("If-Match") String tag, @Valid @RequestBody T body) {
        T stored = find(id);
        if (!tag.equals("\"" + stored.version + "\"")) {
            throw new ResponseStatusException(HttpStatus.PRECONDITION_FAILED);
        }
        return replace(stored, body);
    }
}
