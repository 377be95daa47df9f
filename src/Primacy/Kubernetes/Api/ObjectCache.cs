namespace Primacy.Kubernetes.Api;

/// <summary>
/// A thread-safe cache of the objects that one watch has received. The watch calls it in the order of events.
/// </summary>
/// <param name="changed">Called when the content changes.</param>
internal sealed class ObjectCache(ObjectKind kind, Action changed, TimeProvider time)
{
    readonly Lock _lock = new();
    readonly Dictionary<(string Namespace, string Name), KubernetesObject> _objects = [];
    DateTimeOffset? _currentAsOf;
    bool _isCurrent;

    public ObjectKind Kind => kind;

    /// <summary>True once the objects have been listed or access was denied.</summary>
    public bool IsReady { get; private set; }

    /// <summary>True if the API server denies access or does not know the kind.</summary>
    public bool IsAccessDenied { get; private set; }

    /// <summary>The latest time at which the content was known to be current; null if it never was.</summary>
    public DateTimeOffset? CurrentAsOf
    {
        get
        {
            lock (_lock)
                return _isCurrent ? time.GetUtcNow() : _currentAsOf;
        }
    }

    public KubernetesObject[] Read()
    {
        lock (_lock)
            return [.. _objects.Values];
    }

    public void Replace(IReadOnlyCollection<KubernetesObject> objects)
    {
        bool hasChanged;
        lock (_lock)
        {
            hasChanged = !IsReady || IsAccessDenied || objects.Count != _objects.Count || !objects.All(IsKnown);
            _objects.Clear();
            foreach (var item in objects)
                _objects[(item.Namespace, item.Name)] = item;
            (IsReady, IsAccessDenied) = (true, false);
        }
        if (hasChanged)
            changed();
    }

    public void Put(KubernetesObject item)
    {
        lock (_lock)
        {
            if (IsKnown(item))
                return;
            _objects[(item.Namespace, item.Name)] = item;
        }
        changed();
    }

    public void Remove(string ns, string name)
    {
        lock (_lock)
        {
            if (!_objects.Remove((ns, name)))
                return;
        }
        changed();
    }

    /// <summary>Access is denied or the kind is unknown. Objects that were received earlier remain.</summary>
    public void DenyAccess()
    {
        lock (_lock)
        {
            if (IsAccessDenied)
                return;
            (IsReady, IsAccessDenied) = (true, true);
        }
        changed();
    }

    /// <summary>
    /// Marks the content as current, or as possibly outdated while the API server is unreachable.
    /// </summary>
    public void SetCurrent(bool isCurrent)
    {
        lock (_lock)
        {
            if (_isCurrent || isCurrent)
                _currentAsOf = time.GetUtcNow();
            _isCurrent = isCurrent;
        }
    }

    bool IsKnown(KubernetesObject item) =>
        _objects.TryGetValue((item.Namespace, item.Name), out var known) && known.Equals(item);
}
